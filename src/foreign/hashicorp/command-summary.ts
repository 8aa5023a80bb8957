// The summary of a command, and the value formatters shared by the Consul, Nomad and Vault decoders.

import type { ForeignPayload, RequestedChange } from '../../inspect/model/foreign-entry.ts';
import type { Program } from '../../inspect/model/metadata.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { quoteValue } from '../../lib/text/quote.ts';
import { isMsgpackMap, type MsgpackValue } from '../containers/msgpack.ts';
import { decodeGoTimeMs } from './raft-log.ts';

export interface CommandSummary
  extends Pick<ForeignPayload, 'description' | 'changes' | 'client' | 'nomad' | 'endsLease'> {
  /** The program that wrote the command; undefined if its encoding does not identify one. */
  readonly program?: Program;
}

/** Summarizes a message by the keys that it changes or, if it changes none, by all of its fields. */
export function summarizeMessage(
  program: Program,
  messageName: string,
  { fields, changes }: { readonly fields: MsgpackValue; readonly changes: readonly RequestedChange[] },
): CommandSummary {
  const details = changes.length === 0 ? formatMsgpackValue(fields) : changes.map(describeChange).join('; ');
  return { program, description: `${messageName}: ${details}`, changes };
}

function describeChange({ op, key, value }: RequestedChange): string {
  return `${op} ${quote(key)}${value === '' ? '' : ` = ${quoteValue(value)}`}`;
}

export function formatMsgpackValue(value: MsgpackValue | undefined): string {
  if (value === undefined || value === null) return '';
  return value instanceof Uint8Array ? decodeUtf8(value) : JSON.stringify(toJsonValue(value));
}

/** Matches the names of the fields in which Consul and Nomad store times. */
const TIME_FIELD_PATTERN = /(?:Time|Timestamp|At|Until|By|Deadline|Restart)$/;

/** A time is in Go's binary format, or in nanoseconds or seconds since 1970. An unset one gives NaN: null in JSON. */
function decodeTimeMs(value: MsgpackValue, name: string): number | undefined {
  // Smaller numbers are durations.
  if (typeof value === 'bigint' && value > 1e18) return Number(value / 1_000_000n);
  if (typeof value === 'number' && value > 1e9 && name.endsWith('At')) return value * 1_000;
  const isGoTime = value instanceof Uint8Array && value.length === 15 && value[0] === 1;
  return isGoTime ? (decodeGoTimeMs(value) ?? Number.NaN) : undefined;
}

function toJsonValue(value: MsgpackValue, name = ''): unknown {
  const timeMs = TIME_FIELD_PATTERN.test(name) ? decodeTimeMs(value, name) : undefined;
  if (timeMs !== undefined) return new Date(timeMs).toJSON();
  if (value instanceof Uint8Array) return tryDecodeUtf8(value) ?? formatByteCount(value);
  if (isMsgpackMap(value))
    return Object.fromEntries([...value].map(([field, each]) => [field, toJsonValue(each, field)]));
  if (typeof value === 'bigint') return String(value);
  return Array.isArray(value) ? value.map((each) => toJsonValue(each)) : value;
}

/** Returns the `bytes` field of a `RequestedChange` if the value is binary, and an empty object otherwise. */
export function buildBytesField(value: MsgpackValue | undefined): { readonly bytes?: Uint8Array } {
  return value instanceof Uint8Array && tryDecodeUtf8(value) === undefined ? { bytes: value } : {};
}

export function formatTextOrSize(data: Uint8Array): string {
  return tryDecodeUtf8(data) ?? formatByteCount(data);
}

export function formatByteCount(data: Uint8Array): string {
  return pluralize(data.length, 'byte');
}

export function quote(text: string): string {
  return JSON.stringify(text);
}
