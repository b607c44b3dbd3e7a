/**
 * Finds known words that are similar to an unknown one. Pure.
 * @module
 */
import { distance } from "fastest-levenshtein";

/** Maximum length of words that are compared; longer ones are no typing errors. */
const WORD_CHARS_MAX = 40;

/** A swap of neighbouring letters counts as one error: commands are too short to allow two. */
function errorCount(typed: string, known: string): number {
  const swapped = (at: number) =>
    typed.slice(0, at) + typed.charAt(at + 1) + typed.charAt(at) + typed.slice(at + 2);
  const afterSwaps = Array.from(typed, (_, at) => 1 + distance(swapped(at), known));
  return Math.min(distance(typed, known), ...afterSwaps);
}

/** The most similar words, at most three; none when all differ too much. */
export function nearest(word: string, known: Iterable<string>): readonly string[] {
  const wanted = word.replaceAll("-", "").toLowerCase();
  if (wanted === "" || wanted.length > WORD_CHARS_MAX) return [];
  // Allows one error for every three letters, and at least one.
  const far = Math.max(1, Math.floor(wanted.length / 3));
  const found = [...new Set(known)]
    .map((one) => ({ one, far: errorCount(wanted, one.replaceAll("-", "").toLowerCase()) }))
    .filter((candidate) => candidate.far <= far)
    .sort((a, b) => a.far - b.far || (a.one < b.one ? -1 : 1));
  return found
    .filter((candidate) => candidate.far === found[0]?.far)
    .slice(0, 3)
    .map(({ one }) => one);
}

/** "Did you mean …?", or an empty text without suggestions. */
export function didYouMean(words: readonly string[]): string {
  if (words.length === 0) return "";
  return `Did you mean ${words.length === 1 ? "" : "one of: "}${words.join(", ")}?`;
}
