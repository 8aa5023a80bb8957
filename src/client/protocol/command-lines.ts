// The line-based format of `POST /raft/commands`: one command per request line, one JSON result per response line.

import { concatBytes, encodeUtf8, tryDecodeUtf8 } from '../../lib/bytes.ts';
import type { RaftError } from '../../lib/errors.ts';
import { splitLines } from '../../lib/text/lines.ts';
import { parseErrorBody } from '../../net/http/error-body.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { toErrorBody } from '../../net/http/route.ts';
import { logIndex, term } from '../../raft/model/brands.ts';
import type { CommandResult, SeriesResult } from '../../raft/service.ts';
import { createOutcomeUnknownError } from './command-headers.ts';
import type { CommandResultLine } from './schema.ts';

const LINE_FEED = 0x0a;
const LINE_FEED_BYTES = new Uint8Array([LINE_FEED]);

export function fitsOnOneLine(command: Uint8Array): boolean {
  return !command.includes(LINE_FEED);
}

export function encodeCommandLines(commands: readonly Uint8Array[]): Uint8Array {
  return concatBytes(commands.flatMap((command) => [command, LINE_FEED_BYTES]));
}

/** JSON allows these three characters in a string, but some clients, such as Python's httpx, end a line at them. */
export function formatStreamLine(line: object): string {
  const toEscape = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${JSON.stringify(line).replace(/[\u0085\u2028\u2029]/g, toEscape)}\n`;
}

export function formatResultLine({ index, term, response }: CommandResult): string {
  const text = tryDecodeUtf8(response);
  const line: CommandResultLine =
    text === undefined
      ? { index, term, responseBase64: Buffer.from(response).toString('base64') }
      : { index, term, response: text };
  return formatStreamLine(line);
}

export function formatCommandErrorLine(error: RaftError): string {
  return formatStreamLine(toErrorBody(error));
}

/** Removes the last line of `body` if it does not end with a line feed, as in a truncated response. */
export function dropIncompleteLine(body: Uint8Array): Uint8Array {
  return body.subarray(0, body.lastIndexOf(LINE_FEED) + 1);
}

/** Parses the response to `POST /raft/commands`, up to the first failure. */
export function parseCommandsResponse(body: Uint8Array): SeriesResult {
  const results: CommandResult[] = [];
  for (const line of splitLines(body)) {
    const result = parseResultLine(line);
    if (result === undefined) {
      const failure = parseErrorBody(line) ?? createOutcomeUnknownError('The response is not from a Raft node.');
      return { results, failure };
    }
    results.push(result);
  }
  return { results };
}

function parseResultLine(line: Uint8Array): CommandResult | undefined {
  const value = tryParseJsonBytes(line);
  const index = getField(value, 'index');
  const entryTerm = getField(value, 'term');
  const text = getField(value, 'response');
  const base64 = getField(value, 'responseBase64');
  const response =
    typeof text === 'string'
      ? encodeUtf8(text)
      : typeof base64 === 'string'
        ? Buffer.from(base64, 'base64')
        : undefined;
  if (typeof index !== 'number' || typeof entryTerm !== 'number' || response === undefined) return undefined;
  return { index: logIndex(index), term: term(entryTerm), response };
}
