/**
 * The colour theme: that of the system, until the user chooses one.
 * @module
 */
import { useEffect, useState } from "preact/hooks";

export type Theme = "auto" | "light" | "dark";
const KEY = "rockpool-theme";

function known(text: string | null): Theme {
  return text === "light" || text === "dark" ? text : "auto";
}

/**
 * The chosen theme. It is passed on in the URL when the page moves to another master, because each
 * master is a separate site.
 */
export function initialTheme(): Theme {
  const brought = new URLSearchParams(location.search).get("theme");
  if (brought !== null) localStorage.setItem(KEY, known(brought));
  return known(localStorage.getItem(KEY));
}

export function applyTheme(theme: Theme): void {
  document.documentElement.dataset["theme"] = theme;
  localStorage.setItem(KEY, theme);
  dispatchEvent(new Event("themechange"));
}

/**
 * Returns a function for the current colours. It changes with the theme, so that canvases are drawn
 * again.
 */
export function useColours(): (name: string) => string {
  const [version, setVersion] = useState(0);
  useEffect(() => {
    const changed = () => setVersion((before) => before + 1);
    const media = matchMedia("(prefers-color-scheme: dark)");
    media.addEventListener("change", changed);
    addEventListener("themechange", changed);
    return () => {
      media.removeEventListener("change", changed);
      removeEventListener("themechange", changed);
    };
  }, []);
  void version;
  const style = getComputedStyle(document.documentElement);
  return (name) => style.getPropertyValue(name).trim();
}
