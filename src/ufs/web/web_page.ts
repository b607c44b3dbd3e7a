/**
 * Finds the title and the links of an HTML page.
 * @module
 */
import { Parser } from "htmlparser2";
import type { WebPage } from "./web_index.ts";

export function parsePage(html: string): WebPage {
  const titles: string[] = [];
  const links: string[] = [];
  let text = "";
  const parser = new Parser({
    onopentag(name, { href }) {
      if (name === "a" && href !== undefined) links.push(href);
      text = "";
    },
    ontext(piece) {
      text += piece;
    },
    onclosetag(name) {
      if (name === "title") titles.push(text);
    },
  });
  parser.end(html);
  // Inline images may have titles, too.
  return { html, title: titles[0] ?? "", links };
}
