import type { PayloadKind } from '../../../raft/model/entry.ts';
import { EntryVariables } from '../../log/entry/expression/entry-values.ts';
import { findEntryCaller, getCommandSize, getPayloadKind, getPayloadTimeMs } from '../../log/entry/payload.ts';
import { findPayloadText } from '../../log/entry/payload-text.ts';
import { isMaskedEntry } from '../../log/entry/secrets.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';

/** An entry as a row of a table. Columns that do not apply are null. */
export interface ExportRow {
  readonly index: bigint;
  readonly term: bigint;
  /** The name of the file that contains the entry; `offset` is its byte position there. */
  readonly segment: string;
  readonly offset: number;
  /** The size of the command in bytes. */
  readonly size: number;
  readonly kind: PayloadKind;
  readonly session: string | null;
  /** The number of the command within its client session. */
  readonly sequence: bigint | null;
  readonly op: string | null;
  readonly key: string | null;
  readonly value: string | null;
  /** A readable form of the entry, such as the command as UTF-8 or the members of a configuration. */
  readonly text: string | null;
  /** The exact bytes in the file. This is a view of the read buffer, not a copy. */
  readonly command: Uint8Array | null;
  /** The value that a `cas` (compare-and-swap) compares with; null if the key must not exist. */
  readonly expect: string | null;
  /** The time on the leader's clock. Only no-ops and session commands have one. */
  readonly time: Date | null;
  /** The client that sent a command. */
  readonly caller: string | null;
  /** Set if the entry has secrets. `value`, `expect` and `command` are then null. */
  readonly masked?: true;
}

/** The column order. Add new columns at the end, so that existing ones keep their CSV positions. */
export const EXPORT_COLUMNS = [
  ...(['index', 'term', 'segment', 'offset', 'size', 'kind', 'session', 'sequence'] as const),
  ...(['op', 'key', 'value', 'text', 'command', 'expect', 'time', 'caller', 'masked'] as const),
] as const satisfies readonly (keyof ExportRow)[];

export function toExportRow(entry: LogEntry, segmentName: string): ExportRow {
  const values = new EntryVariables(entry);
  const { payload } = values;
  const timeMs = getPayloadTimeMs(payload);
  const hasOperation = values.op !== '';
  const isSessionCommand = payload.kind === 'session';
  return {
    index: entry.index,
    term: entry.term,
    segment: segmentName,
    offset: entry.offset,
    size: getCommandSize(entry),
    kind: getPayloadKind(payload),
    session: isSessionCommand ? values.session : null,
    sequence: isSessionCommand ? values.sequence : null,
    op: hasOperation ? values.op : null,
    key: hasOperation && values.key !== '' ? values.key : null,
    value: values.writtenValue,
    text: findPayloadText(payload) ?? null,
    command: entry.command,
    expect: values.expectedValue,
    time: timeMs === undefined ? null : new Date(timeMs),
    caller: findEntryCaller(entry) ?? null,
    ...(isMaskedEntry(entry) && { value: null, expect: null, command: null, masked: true }),
  };
}
