// The requests and responses of a defined machine. A request is one line of text, such as `queue.add "mail"`. A
// response is JSON, with the same `ok` and `error` fields as a response of the key-value store.

import { decodeUtf8, encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import type { VersionChange } from './command-set.ts';
import { formatInput, formatValue, parseValue } from './value-json.ts';

/** A command or query. */
export interface Call {
  /** Undefined if the user typed only `add` for `queue.add`. A command in the log always names its machine. */
  readonly machineName: string | undefined;
  readonly name: string;
  /** The input as JSON; undefined if there is none. */
  readonly inputText: string | undefined;
}

/** A `VersionChange` in the log: `queue:enable add take`, `queue:prepare 2 add` or `queue:version 2 add`. */
export interface VersionEntry extends VersionChange {
  readonly machineName: string;
}

/** The name of a machine, command or query in a definition. */
const NAME = '[A-Za-z][\\w-]{0,63}';
export const NAME_PATTERN = new RegExp(`^${NAME}$`);
const COMMAND_HEAD_PATTERN = new RegExp(`^${NAME}(?:\\.${NAME}|:(?:enable|prepare|version|reset-now))(?= |$)`);

/** The maximum length of `MACHINE.NAME` at the start of a command, including the space after it. */
const CALL_HEAD_BYTES = 130;

const CALL_PATTERN = /^\s*(?:([\w-]+)\.)?([\w-]+)(?:\s+(\S.*)?)?$/s;
const VERSION_ENTRY_PATTERN = /^([\w-]+):(?:enable|(prepare|version) (\d+)) ([\w -]+)$/;

/** Throws `bad-request` if the input cannot be encoded. */
export function encodeCall(machineName: string, name: string, input: unknown): Uint8Array {
  return encodeUtf8(input === undefined ? `${machineName}.${name}` : `${machineName}.${name} ${formatInput(input)}`);
}

export function parseCall(text: string): Call | undefined {
  const [, machineName, name, inputText] = CALL_PATTERN.exec(text) ?? [];
  return name === undefined ? undefined : { machineName, name, inputText };
}

/** Returns the name of a command without decoding its input; empty if the command is not a call. */
export function getCallName(command: Uint8Array): string {
  return parseCall(decodeUtf8(command.subarray(0, CALL_HEAD_BYTES)))?.name ?? '';
}

/** Returns the start of a defined machine's entry, such as `queue.add` or `queue:enable`. */
export function findCommandHead(command: Uint8Array): string | undefined {
  return COMMAND_HEAD_PATTERN.exec(decodeUtf8(command.subarray(0, CALL_HEAD_BYTES)))?.[0];
}

/** Throws `bad-request` if the input is invalid. */
export function parseInput({ inputText }: Call): unknown {
  return inputText === undefined ? undefined : parseValue(inputText);
}

/** Version 1 is enabled in the form that 0.3.0 reads. That release stops at the other forms. */
export function encodeVersionEntry({ machineName, step, version, names }: VersionEntry): Uint8Array {
  const head = version === 1 ? 'enable' : `${step === 'prepare' ? 'prepare' : 'version'} ${version}`;
  return encodeUtf8(`${machineName}:${head} ${names.join(' ')}`);
}

export function parseVersionEntry(text: string): VersionEntry | undefined {
  const [, machineName, word, version = 1, names] = VERSION_ENTRY_PATTERN.exec(text) ?? [];
  if (machineName === undefined || names === undefined) return undefined;
  const step = word === 'prepare' ? 'prepare' : 'enable';
  return { machineName, step, version: Number(version), names: names.split(' ') };
}

/** Returns the command by which an admin sets a machine's `now` back to the time of the command's entry. */
export function formatNowReset(machineName: string): string {
  return `${machineName}:reset-now`;
}

/** Returns the name of the defined machine that wrote a log, if any. Such a log's first command is an enablement. */
export function findLogOwner(firstCommand: Uint8Array): string | undefined {
  return parseVersionEntry(decodeUtf8(firstCommand))?.machineName;
}

/** Throws `bad-request` if the result cannot be encoded. */
export function encodeResult(result: unknown): Uint8Array {
  return encodeUtf8(result === undefined ? '{"ok":true}' : `{"ok":true,"result":${formatValue(result)}}`);
}

export function encodeThrown(thrown: unknown): Uint8Array {
  // `String(thrown)` could itself throw, or call code of the user.
  const { name, code, message = typeof thrown === 'object' ? undefined : String(thrown) } = Object(thrown);
  const error = {
    message: typeof message === 'string' ? message : 'The handler threw an object without a message.',
    name: typeof name === 'string' ? name : undefined,
    code: typeof code === 'string' ? code : undefined,
  };
  return encodeUtf8(JSON.stringify({ ok: false, error }));
}

/** Encodes the response to a command in the log that the version in effect does not have. */
export function encodeUnsupported(message: string): Uint8Array {
  return encodeUtf8(JSON.stringify({ ok: false, isUnsupported: true, error: { message } }));
}

/** Returns the result, or throws `machine-error`. Its `cause` has the message, name and code of the handler's error. */
export function decodeResponse(response: Uint8Array): unknown {
  const { ok, result, error, isUnsupported } = Object(parseValue(decodeUtf8(response)));
  if (ok === true) return result;
  if (isUnsupported === true) throw new RaftError('unsupported', error.message);
  const cause = Object.assign(new Error(), error);
  throw new RaftError('machine-error', cause.message, { cause });
}
