/**
 * Reads the checkpoints of Alluxio's journal.
 *
 * A checkpoint begins with its type as a big-endian u64, which says what follows:
 * ```
 * 0   journal entries, each after its length
 * 1   parts, each in chunks that follow their length, up to one of length 0:
 *     the name as ASCII, whose last byte has the highest bit set, and a checkpoint
 * 2   numbers that Alluxio derives from the rest, as 5 does
 * 3   a RocksDB, as tar.gz
 * 4   files and directories, each after its length
 * ```
 * @module
 */
import { DecodeError } from "../../../../base/common/bytes.ts";
import { MessageReader } from "../message_reader.ts";
import { PieceReader, type Pieces } from "../pieces.ts";
import type { JournalSink } from "./journal_sink.ts";

const TYPE = { entries: 0, parts: 1, numbers: 2, rocks: 3, inodes: 4, number: 5 } as const;
const NAME_BYTES_MAX = 64;

/** The chunks of one part. */
function chunksOf(reader: PieceReader): Pieces {
  let isOver = false;
  return async () => {
    if (isOver || !(await reader.hasMore())) return null;
    const lengthBytes = await reader.varint();
    isOver = lengthBytes === 0;
    return isOver ? null : reader.take(lengthBytes);
  };
}

async function nameOf(part: PieceReader): Promise<string> {
  let name = "";
  while (name.length < NAME_BYTES_MAX) {
    const byte = await part.byte();
    name += String.fromCharCode(byte & 0x7f);
    if (byte >= 0x80) return name;
  }
  throw new DecodeError("A part of it has no name");
}

async function readMessages(
  pieces: Pieces,
  add: (messages: readonly Buffer[]) => Promise<void>,
): Promise<void> {
  const messages = new MessageReader(pieces);
  for (let some = await messages.next(); some !== null; some = await messages.next())
    await add(some);
  if (messages.restBytes > 0) throw new DecodeError("It ends within an entry");
}

/** @throws DecodeError */
export async function readCheckpoint(pieces: Pieces, sink: JournalSink, name = ""): Promise<void> {
  const reader = new PieceReader(pieces);
  const type = Number((await reader.take(8)).readBigUInt64BE());
  switch (type) {
    case TYPE.entries:
      await readMessages(reader.rest, (messages) => sink.addEntries(messages));
      break;
    case TYPE.inodes:
      await readMessages(reader.rest, (messages) => sink.addInodes(messages));
      break;
    case TYPE.parts:
      while (await reader.hasMore()) {
        const chunks = chunksOf(reader);
        const part = new PieceReader(chunks);
        if (await part.hasMore()) await readCheckpoint(part.rest, sink, await nameOf(part));
        while ((await chunks()) !== null); // what was not read
      }
      break;
    case TYPE.rocks:
      await sink.addArchive(reader.rest);
      break;
    case TYPE.numbers:
    case TYPE.number:
      break;
    default:
      throw new DecodeError(`It has a part "${name}" of type ${type}, which cannot be read`);
  }
}
