/**
 * Notifies a user who waits long for the first item of a list, or for a change.
 * @module
 */
import { settlesWithin } from "../../../base/world/waiting.ts";

/** @param tell called once when the first item takes longer than `lateMs`; never after that item */
export async function* toldWhenLate<T>(
  items: AsyncIterable<T>,
  lateMs: number,
  tell: () => void,
): AsyncGenerator<T> {
  const timer = setTimeout(tell, lateMs);
  try {
    for await (const item of items) {
      clearTimeout(timer);
      yield item;
    }
  } finally {
    clearTimeout(timer);
  }
}

/** Settles as `work` does. @param tell called once when that takes longer than `lateMs` */
export async function toldWhenSlow<T>(
  work: Promise<T>,
  lateMs: number,
  tell: () => void,
): Promise<T> {
  if (!(await settlesWithin(work, lateMs))) tell();
  return work;
}
