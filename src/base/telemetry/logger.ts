/**
 * Writes the log: time, level, part, message, and facts.
 *
 * The other parts know no logger. They report events, and the entry point passes them on to this
 * one. A line is either text for people or one JSON object (pino's format). log_sink.ts writes
 * them. The level of each part can be changed at run time.
 * @module
 */
import { pino } from "pino";
import { RockpoolError } from "../common/errors.ts";
import { visible, visibleLines } from "../common/visible.ts";
import { backgroundTimers } from "../world/node_world.ts";
import type { Clock } from "../world/ports.ts";
import { descriptorWriter, LogSink } from "./log_sink.ts";

export const LEVELS = ["trace", "debug", "info", "warn", "error", "fatal"] as const;
export type Level = (typeof LEVELS)[number];
export type Fields = Readonly<Record<string, unknown>>;

export interface Logger {
  log(level: Level, part: string, message: string, fields?: Fields): void;
  /** Writes the buffered lines, if that is possible soon. Call it before the process ends. */
  flush(): void;
}

export interface LevelControl {
  /** The current levels: "root" first, then every part that has a logger. */
  levels(): ReadonlyMap<string, Level>;
  /**
   * Changes a level, from the next line on. "root" is the level of all parts without their own.
   * @throws RockpoolError NOT_FOUND for an unknown part
   */
  setLevel(part: string, level: Level): void;
  /** Makes a part known before it logs, so that its level can be set. */
  register(part: string): void;
}

export type LoggerOptions = {
  readonly format: "text" | "json";
  readonly level: Level;
  readonly clock: Clock;
  /** 1 is the standard output. */
  readonly fileDescriptor: number;
};

/** Parses a level in any case. Accepts OFF, which Alluxio's tools use. Null when it is invalid. */
export function parseLevel(text: string): Level | null {
  const lower = text.trim().toLowerCase();
  if (lower === "off") return "fatal";
  return LEVELS.find((level) => level === lower) ?? null;
}

class PartLevels implements LevelControl {
  #root: Level;
  readonly #own = new Map<string, Level>();
  readonly #parts = new Set<string>();
  /** Numeric ranks of the levels, for fast comparison on every line. */
  readonly #ranks = new Map<string, number>();

  constructor(root: Level) {
    this.#root = root;
  }

  levels(): ReadonlyMap<string, Level> {
    const parts = [...this.#parts].sort();
    return new Map([
      ["root", this.#root],
      ...parts.map((part): [string, Level] => [part, this.#own.get(part) ?? this.#root]),
    ]);
  }

  setLevel(part: string, level: Level): void {
    if (part.toLowerCase() === "root") this.#root = level;
    else if (this.#parts.has(part)) this.#own.set(part, level);
    else
      throw new RockpoolError(
        "NOT_FOUND",
        `Nothing logs as "${part}"`,
        `Use one of: ${[...this.levels().keys()].join(", ")}`,
      );
    this.#ranks.clear();
  }

  register(part: string): void {
    this.#parts.add(part);
  }

  isWritten(level: Level, part: string): boolean {
    let rank = this.#ranks.get(part);
    if (rank === undefined) {
      this.register(part);
      rank = LEVELS.indexOf(this.#own.get(part) ?? this.#root);
      this.#ranks.set(part, rank);
    }
    return LEVELS.indexOf(level) >= rank;
  }
}

/** Converts a value for JSON, which has no bigint (for ids) and no errors. */
function plain(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Error)
    return { name: value.name, message: value.message, stack: value.stack };
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (value instanceof Map) return [...value].map((pair) => pair.map(plain));
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, plain(inner)]));
  return value;
}

function textOf(value: unknown): string {
  if (value instanceof Error) {
    const { message, stack = message } = value;
    return visibleLines(`\n${stack.replace(message, () => visible(message))}`);
  }
  if (typeof value === "string")
    return /^[^\s"=\p{Cc}]+$/u.test(value) ? value : visible(JSON.stringify(value));
  return visible(typeof value === "object" ? JSON.stringify(plain(value)) : String(value));
}

/** Formats a line: time (UTC), level, part, message, then the facts as name=value. */
export function formatLine(line: {
  readonly wallMs: number;
  readonly level: Level;
  readonly part: string;
  readonly message: string;
  readonly fields: Fields;
}): string {
  const time = new Date(line.wallMs).toISOString().replace("T", " ").replace("Z", "");
  const facts = Object.entries(line.fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => ` ${name}=${textOf(value)}`);
  return `${time} ${line.level.toUpperCase().padEnd(5)} ${line.part} ${visibleLines(line.message)}${facts.join("")}\n`;
}

type LineWriter = (level: Level, part: string, message: string, fields: Fields) => void;

function lineWriter({ format, clock }: LoggerOptions, sink: LogSink): LineWriter {
  if (format === "text")
    return (level, part, message, fields) =>
      sink.write(formatLine({ wallMs: clock.wallMs(), level, part, message, fields }));
  const destination = { write: (line: string) => sink.write(line) };
  const json = pino({ level: "trace", base: { pid: process.pid } }, destination);
  // plain() keeps objects.
  return (level, part, message, fields) =>
    json[level]({ part, ...(plain(fields) as object) }, message);
}

export type ProcessLogger = Logger & {
  readonly levels: LevelControl;
  /** Lines lost because the disk was full or the reader stalled. */
  droppedCount(): number;
};

export function createLogger(options: LoggerOptions): ProcessLogger {
  const sink = new LogSink({
    clock: options.clock,
    timers: backgroundTimers,
    write: descriptorWriter(options.fileDescriptor),
    onDropped: (lineCount) => write("warn", "main", "logLinesDropped", { lineCount }),
  });
  const write: LineWriter = lineWriter(options, sink);
  const levels = new PartLevels(options.level);
  return {
    levels,
    log(level, part, message, fields = {}) {
      if (levels.isWritten(level, part)) write(level, part, message, fields);
    },
    flush: () => sink.flush(),
    droppedCount: () => sink.droppedCount,
  };
}
