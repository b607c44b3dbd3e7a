/**
 * Makes text from other users safe to display. Names may contain line breaks and escape sequences.
 * Pure.
 * @module
 */

/** Control characters, Unicode line breaks, and marks that change the text direction. */
const HIDDEN = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
const HIDDEN_IN_LINE = /(?![\n\t])[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/**
 * Escapes a character: "\n" for a line break, "\u001b" for Escape. The audit log uses the same
 * form.
 */
function escaped(character: string): string {
  if (character < " ") return JSON.stringify(character).slice(1, -1);
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** Escapes everything that a terminal could take for a command or a new line. */
export function visible(text: string): string {
  return text.replace(HIDDEN, escaped);
}

/**
 * As `visible`, for a name in a row of columns. A name with something to escape gets its blanks and
 * backslashes escaped, too, as `ls -b` does: it cannot pass for columns, nor for a name that has
 * the escape in it.
 */
export function visibleInRow(name: string): string {
  const shown = visible(name);
  return shown === name ? name : visible(name.replace(/[\\ ]/g, "\\$&"));
}

/** As `visible`, but keeps line breaks and tabs, for text whose author may use them. */
export function visibleLines(text: string): string {
  return text.replace(HIDDEN_IN_LINE, escaped);
}
