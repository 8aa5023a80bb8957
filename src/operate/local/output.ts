import { copyFileSync, fstatSync, truncateSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { sleep } from '../../lib/sys/sleep.ts';

/** The size limit of a node's output file. One older file of the same size is kept beside it. */
const OUTPUT_BYTES_MAX = 4 * 1024 * 1024;

const NEWLINE = 0x0a;
const FOLLOW_POLL_MS = 100;

/** The file with the older half of a node's output. */
export function olderOutput(path: string): string {
  return `${path}.old`;
}

/**
 * Keeps this process's own output file below `bytesMax`: moves its content to the older file and empties it. It is not
 * renamed, because this process and its readers have it open.
 */
export function limitOutput(path: string, descriptor: number, bytesMax: number = OUTPUT_BYTES_MAX): void {
  if (fstatSync(descriptor).size < bytesMax) return;
  copyFileSync(path, olderOutput(path));
  truncateSync(path, 0);
}

/** The last `count` lines of a file after byte `start`. A missing file has none. */
export async function lastLines(path: string, count: number, start = 0): Promise<readonly string[]> {
  return lastOf((await readFrom(path, start)).bytes, count);
}

const RECENT_BYTES = 64 * 1024;

/** The whole lines in the last 64 KiB of a file. A missing file has none. */
export async function recentLines(path: string): Promise<readonly string[]> {
  const size = await stat(path).then(
    (file) => file.size,
    () => 0,
  );
  const start = Math.max(0, size - RECENT_BYTES);
  return (await lastLines(path, Number.POSITIVE_INFINITY, start)).slice(start === 0 ? 0 : 1);
}

function lastOf(bytes: Buffer, count: number): readonly string[] {
  const lines = bytes.toString().split('\n');
  if (lines.at(-1) === '') lines.pop();
  return count === 0 ? [] : lines.slice(-count);
}

/** Reads a file from a position to its end; all of it if it has become shorter, because then its writer emptied it. */
async function readFrom(
  path: string,
  position: number,
): Promise<{ readonly start: number; readonly bytes: Buffer }> {
  const file = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
  if (file === undefined) return { start: 0, bytes: Buffer.alloc(0) };
  try {
    const { size } = await file.stat();
    const start = position > size ? 0 : position;
    const bytes = Buffer.alloc(size - start);
    await file.read(bytes, 0, bytes.length, start);
    return { start, bytes };
  } finally {
    await file.close();
  }
}

/** Reads a file as it grows. */
export class OutputReader {
  readonly #path: string;
  #position = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns the last `count` lines and continues after them. */
  async skipToLast(count: number): Promise<readonly string[]> {
    const { bytes } = await readFrom(this.#path, 0);
    this.#position = bytes.length;
    return lastOf(bytes, count);
  }

  /** The complete lines that were added since the last call. */
  async read(): Promise<readonly string[]> {
    const { start, bytes } = await readFrom(this.#path, this.#position);
    const complete = bytes.subarray(0, bytes.lastIndexOf(NEWLINE) + 1);
    this.#position = start + complete.length;
    return lastOf(complete, Number.POSITIVE_INFINITY);
  }
}

/** A line of a node's output. */
export interface OutputLine {
  readonly node: string;
  readonly line: string;
}

/** Each line of a node's output begins with its time, as text or JSON, unless it continues another one. */
const TIME = /^(?:\{"time":")?(\d{4}-\d\d-\d\dT[\d:.]+Z)/;

/** The lines of several nodes in the order of their times. Those of each node stay in their order. */
export function byTime(lines: readonly OutputLine[]): readonly OutputLine[] {
  const latest = new Map<string, string>();
  const dated = lines.map((line) => {
    const before = latest.get(line.node) ?? '';
    const [, time = before] = TIME.exec(line.line) ?? [];
    // A clock may have been set back.
    const place = time > before ? time : before;
    latest.set(line.node, place);
    return { line, place };
  });
  return dated.sort((a, b) => (a.place === b.place ? 0 : a.place < b.place ? -1 : 1)).map(({ line }) => line);
}

/** The output of several nodes as it comes. After `signal`, yields what is left and ends. */
export async function* followOutputs(
  readers: ReadonlyMap<string, OutputReader>,
  signal: AbortSignal,
): AsyncGenerator<OutputLine> {
  for (let ended = false; !ended; ) {
    ended = signal.aborted;
    const news: OutputLine[] = [];
    for (const [node, reader] of readers) {
      for (const line of await reader.read()) news.push({ node, line });
    }
    yield* byTime(news);
    if (!ended) await sleep(FOLLOW_POLL_MS, signal);
  }
}
