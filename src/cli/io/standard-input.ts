// Reads commands and values from standard input: all at once, or line by line. A command here is the payload of one
// log entry, which is limited to `COMMAND_BYTES_MAX`.

import { closeSync, createReadStream, fstatSync, openSync, ReadStream, readlinkSync, readSync } from 'node:fs';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { COMMAND_BYTES_MAX } from '../../lib/limits.ts';
import { findDescriptorPath, isPartlyRead, isPipe } from '../../lib/sys/platform/descriptors.ts';
import { readLineBatches } from '../../lib/text/lines.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import {
  convertToUtf8,
  ENCODING_PROBE_BYTES,
  getEncoding,
  NOT_TEXT,
  SAVE_AS_UTF8_SUGGESTION,
} from '../../lib/text/text-encoding.ts';
import { STDIO_PATH } from '../flags/parse-values.ts';

const CARRIAGE_RETURN = 0x0d;

export async function* streamStandardInput(): AsyncGenerator<Uint8Array> {
  yield* process.stdin;
}

/** Reads all of standard input. Throws `too-large` if it does not fit in a command. */
export function readStandardInput(): Promise<Uint8Array> {
  return readWithinCommandLimit(process.stdin, 'Standard input');
}

/** Reads a file, or standard input for `-`. Errors: `no-such-file`, `not-permitted`, `too-large`. */
export async function readFileOrStdin(path: string): Promise<Uint8Array> {
  if (path === STDIO_PATH) return await readStandardInput();
  try {
    return await readWithinCommandLimit(createReadStream(path), path);
  } catch (cause) {
    if (cause instanceof RaftError) throw cause;
    throw createReadError(path, cause);
  }
}

async function readWithinCommandLimit(stream: AsyncIterable<Uint8Array>, sourceName: string): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > COMMAND_BYTES_MAX) throw createTooLargeError(sourceName);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export function isInputPiped(): boolean {
  return isPipe(fstatSync(0));
}

/**
 * Returns the start of standard input as text, without consuming it. Returns an empty string unless the input is an
 * unread file: the rest of a partly read file is meant for another reader, such as a shell's `while read` loop.
 */
export function peekAtInput(): string {
  try {
    if (!fstatSync(0).isFile() || isPartlyRead(0)) return '';
    const buffer = new Uint8Array(COMMAND_BYTES_MAX);
    const head = buffer.subarray(0, readSync(0, buffer, { position: 0 }));
    return new TextDecoder(getEncoding(head)).decode(head);
  } catch {
    // Standard input is open for writing only, as under `nohup`.
    return '';
  }
}

/** How much of a file is buffered before its first line is yielded. */
const READ_AHEAD_BYTES = 64 * 1024 * 1024;

export interface InputLines {
  readonly lines: readonly Uint8Array[];
  /** Whether these lines are known to be the last of the input. */
  readonly isLastGroup: boolean;
}

/**
 * Yields the lines of standard input as bytes, without LF or CRLF, in groups that arrive together. A file is one
 * group, unless it is very long. Strips a byte-order mark, and converts UTF-16 to UTF-8. Errors: `usage` for other
 * encodings, `too-large` for a line that does not fit in a command.
 */
export async function* readStandardInputLines(): AsyncGenerator<InputLines> {
  const limit = {
    bytesMax: COMMAND_BYTES_MAX,
    createTooLongError: (line: number) => createTooLargeError(`Line ${line} of standard input`),
  };
  let readAheadBytesLeft = isFileStream(process.stdin) ? READ_AHEAD_BYTES : 0;
  let buffered: Uint8Array[] = [];
  for await (const lines of readLineBatches(convertToUtf8(streamStandardInput(), createNotTextError), limit)) {
    for (const line of lines) {
      buffered.push(stripCarriageReturn(line));
      readAheadBytesLeft -= line.length;
    }
    if (readAheadBytesLeft > 0) continue;
    yield { lines: buffered, isLastGroup: false };
    buffered = [];
  }
  if (buffered.length > 0) yield { lines: buffered, isLastGroup: true };
}

/** Returns a shell command that prints the input in UTF-8 from line `firstLine`. An unknown path shows as FILE. */
export function suggestTailCommand(firstLine: number): string {
  try {
    const link = isFileStream(process.stdin) ? findDescriptorPath(0) : undefined;
    const path = link && readlinkSync(link);
    const encoding = path === undefined ? 'utf-8' : getEncoding(readFileHead(path));
    const file = path === undefined ? 'FILE' : quoteShellArg(path);
    if (encoding !== 'utf-8') return `iconv -f ${encoding.toUpperCase()} -t UTF-8 ${file} | tail -n +${firstLine}`;
    return `tail -n +${firstLine} ${file}`;
  } catch {
    // The file was deleted, or this user may not open it.
    return `tail -n +${firstLine} FILE`;
  }
}

function readFileHead(path: string): Uint8Array {
  const fd = openSync(path, 'r');
  try {
    const head = new Uint8Array(ENCODING_PROBE_BYTES);
    return head.subarray(0, readSync(fd, head));
  } finally {
    closeSync(fd);
  }
}

function isFileStream(stream: object): boolean {
  // Node uses an `fs.ReadStream` for a file, and a socket for a pipe or a terminal.
  return stream instanceof ReadStream;
}

function stripCarriageReturn(line: Uint8Array): Uint8Array {
  return line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line;
}

function createNotTextError(): RaftError {
  return createUsageError(`Could not read standard input: ${NOT_TEXT}.`, [SAVE_AS_UTF8_SUGGESTION]);
}

function createTooLargeError(sourceName: string): RaftError {
  return new RaftError(
    'too-large',
    `${sourceName} is longer than ${COMMAND_BYTES_MAX} bytes, the limit for a command.`,
  );
}
