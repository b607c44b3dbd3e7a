/**
 * The current page and its parameters, from the part of the URL after the #.
 * @module
 */
import { useEffect, useState } from "preact/hooks";

export type Route = { readonly page: string; readonly query: URLSearchParams };

export function parseRoute(hash: string): Route {
  const [page = "", search = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  return { page: page === "" ? "overview" : page, query: new URLSearchParams(search) };
}

export function hrefOf(
  page: string,
  parameters: Readonly<Record<string, string | number>> = {},
): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) search.set(name, String(value));
  const text = search.toString();
  return `#/${page}${text === "" ? "" : `?${text}`}`;
}

export function useRoute(): Route {
  const [route, setRoute] = useState(() => parseRoute(location.hash));
  useEffect(() => {
    let shown = location.hash;
    const onChange = () => {
      // The link that skips to the content points to a place within the page. The URL of the page
      // must stay.
      if (!location.hash.startsWith("#/") && location.hash !== "")
        history.replaceState(null, "", shown || "#/");
      else setRoute(parseRoute(location.hash));
      shown = location.hash;
    };
    addEventListener("hashchange", onChange);
    return () => removeEventListener("hashchange", onChange);
  }, []);
  return route;
}

/** A text that the page's address keeps, so that Back and a reload find it again. */
export function useParameter(name: string): readonly [string, (value: string) => void] {
  const inAddress = parseRoute(location.hash).query.get(name) ?? "";
  const [, setTyped] = useState(inAddress);
  const set = (value: string) => {
    const { page, query } = parseRoute(location.hash);
    if (value === "") query.delete(name);
    else query.set(name, value);
    history.replaceState(null, "", hrefOf(page, Object.fromEntries(query)));
    setTyped(value);
  };
  return [inAddress, set];
}
