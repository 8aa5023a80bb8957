// Adds the names that the entries of a foreign log lack, if its format can find them.

import { dirname } from 'node:path';
import type { ForeignReader } from '../model/log-format.ts';
import type { MemberHistory } from './entry/members.ts';
import { ForeignScan } from './foreign/scan.ts';
import { createServerFiles } from './foreign/server-files.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import type { LogItem } from './log-file.ts';

export async function loadServerNames(
  log: LogLocation,
  { names, previousServers }: MemberHistory,
  signal?: AbortSignal,
): Promise<void> {
  const [{ path, format }] = log.segments;
  await format?.loadServerNames?.({
    files: createServerFiles(dirname(path)),
    readEntries: (onEntry) => new ForeignScan(log, { onEntry }).readAll(signal),
    names,
    previousServers,
    signal,
  });
}

/** Names the senders of the entries in a batch. Pass it all batches of a reader, in order. */
export type BatchNamer = (items: readonly LogItem[]) => Promise<readonly LogItem[]>;

export function createBatchNamer(reader: ForeignReader, { path, format }: SegmentFile): BatchNamer {
  const nameCallers = format?.createCallerNamer?.(reader, createServerFiles(dirname(path)));
  return async (items) => {
    if (nameCallers === undefined) return items;
    const entries = items.filter((item) => item.type === 'entry').map(({ frame }) => frame);
    const named = await nameCallers(entries);
    if (named === entries) return items;
    let next = 0;
    return items.map((item) => (item.type === 'entry' ? { ...item, frame: named[next++] ?? item.frame } : item));
  };
}
