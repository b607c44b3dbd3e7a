/**
 * Reads the pages by which web servers list a directory. Pure.
 * @module
 */

export type WebEntry = { readonly name: string; readonly isDirectory: boolean };

export type WebPage = {
  readonly html: string;
  readonly title: string;
  /** The `href` of each link. */
  readonly links: readonly string[];
};

/** Go's file server gives its lists no title, and nothing but links. */
const BARE_LIST = /^(?:<(?:!doctype|meta) [^>]*>\n)*<pre>\n(?:<a [^<]*<\/a>\n)*<\/pre>\n$/;

const PARENT_LINK = />\.\.\/<\/a>/i;

/** Whether a page lists a directory. */
export function isIndex({ html, title }: WebPage, titles: readonly string[]): boolean {
  return titles.some((words) => title.includes(words)) || BARE_LIST.test(html);
}

/**
 * Whether the page of a known directory lists it. Caddy and IIS end the title with its path, and
 * repositories of packages link to `../`.
 */
export function isIndexAt(page: WebPage, { pathname }: URL, titles: readonly string[]): boolean {
  const isNamed = page.title.trim().endsWith(decoded(pathname) ?? pathname);
  return isNamed || PARENT_LINK.test(page.html) || isIndex(page, titles);
}

function decoded(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch (error) {
    if (error instanceof URIError) return null; // a name that is not UTF-8 cannot be asked for
    throw error;
  }
}

/** The path of an address in one spelling: servers differ in which characters they escape. */
export function pathIn({ pathname }: URL): string {
  return pathname.replace(/[^/]+/g, (part) => {
    const name = decoded(part);
    return name === null ? part : encodeURIComponent(name);
  });
}

/**
 * The files and directories to which a page links: those directly below its address. Other links
 * lead to the parent, to other orders of the list, or elsewhere.
 * @param url of the page, with "/" at its end
 */
export function entriesOf({ links }: WebPage, url: URL): readonly WebEntry[] {
  const found = new Map<string, WebEntry>();
  const folder = pathIn(url);
  for (const href of links) {
    const target = URL.canParse(href, url.href) ? new URL(href, url) : null;
    if (target === null || target.host !== url.host || target.search !== "") continue;
    const path = pathIn(target);
    if (!path.startsWith(folder)) continue;
    const [, part = "", slash] = /^([^/]+)(\/?)$/.exec(path.slice(folder.length)) ?? [];
    const name = decoded(part);
    if (name === null || name === "" || name.includes("/")) continue;
    if (!found.has(name)) found.set(name, { name, isDirectory: slash === "/" });
  }
  return [...found.values()];
}
