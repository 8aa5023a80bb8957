import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { quoteValue } from '../../../lib/text/quoted-value.ts';
import { isMsgpackMap, type MsgpackValue } from '../../../logfmt/containers/msgpack.ts';
import type { ForeignPayload, KeyChange } from '../foreign-entry.ts';

/** A command in words, the keys that it changes, and for whom. */
export interface Command extends Pick<ForeignPayload, 'words' | 'changes' | 'client'> {
  /** The program that writes such commands, if they show it. */
  readonly program?: Program;
}

/** The programs on hashicorp/raft whose commands have names here. */
export type Program = 'Consul' | 'Nomad' | 'Vault';

/** The command of a program's message: the keys that it changes, or else all of its fields. */
export function messageCommand(
  program: Program,
  name: string,
  { fields, changes }: { readonly fields: MsgpackValue; readonly changes: readonly KeyChange[] },
): Command {
  const words = changes.length === 0 ? wordsOf(fields) : changes.map(changeWords).join('; ');
  return { program, words: `${name}: ${words}`, changes };
}

function changeWords({ op, key, value }: KeyChange): string {
  return `${op} ${quoted(key)}${value === '' ? '' : ` = ${quoteValue(value)}`}`;
}

export function wordsOf(value: MsgpackValue | undefined): string {
  if (value === undefined || value === null) return '';
  return value instanceof Uint8Array ? decodeUtf8(value) : JSON.stringify(plain(value));
}

/** A value as JSON can have it. */
function plain(value: MsgpackValue): unknown {
  if (value instanceof Uint8Array) return tryDecodeUtf8(value) ?? bytesWords(value);
  if (isMsgpackMap(value)) return Object.fromEntries([...value].map(([name, each]) => [name, plain(each)]));
  if (typeof value === 'bigint') return String(value);
  return Array.isArray(value) ? value.map(plain) : value;
}

/** Part of a change whose value is binary. */
export function binaryValue(value: MsgpackValue | undefined): { readonly bytes?: Uint8Array } {
  return value instanceof Uint8Array && tryDecodeUtf8(value) === undefined ? { bytes: value } : {};
}

export function textWords(data: Uint8Array): string {
  return tryDecodeUtf8(data) ?? bytesWords(data);
}

export function bytesWords(data: Uint8Array): string {
  return pluralize(data.length, 'byte');
}

export function quoted(text: string): string {
  return JSON.stringify(text);
}
