// Finds the files of etcd in what the user names. It does not go by their first bytes, which may be lost.

import { realpath, stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { listDirectory, runFileParser } from '../../../inspect/log/foreign/server-files.ts';
import { locateAnyLog } from '../../../inspect/open/locate-any.ts';
import { RaftError, toRaftError } from '../../../lib/errors.ts';
import { createReadError } from '../../../lib/fs-errors.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { locateLogOnOtherDisk } from '../../open/detect-log.ts';
import { detectStateFormat } from '../../open/state-file.ts';
import { hasEtcdRecords } from '../format/detect-records.ts';
import type { SourceFile } from '../salvage/evidence.ts';
import type { Remains } from '../salvage/read-remains.ts';

const SNAP_DIRECTORIES = ['member/snap', 'snap', '.'];

/** Matches the database, one that the leader has sent, and the copy that a defragmentation was writing. */
const DATABASE_NAME_PATTERN = /^(db|[0-9a-f]{16}\.snap\.db|db\.tmp\.\d+)$/;

/** `name` is what messages call `path`. Errors: `no-such-file`, `damaged`, `unsupported`, `not-permitted`. */
export async function findRemains(path: string, name: string, walDirectory?: string): Promise<Remains> {
  const stats = await stat(path).catch((error: unknown) => Promise.reject(createReadError(name, error)));
  const found =
    walDirectory !== undefined && stats.isDirectory()
      ? await locateLogOnOtherDisk(path, walDirectory)
      : await locateAnyLog(path).catch((error: unknown) =>
          toRaftError(error).code === 'not-permitted' ? Promise.reject(error) : undefined,
        );
  const log = found?.segments[0].format?.system === 'etcd' ? found : undefined;
  if (!stats.isDirectory()) return { databases: log ? [] : [await requireDatabase(path, name)], log };
  const databases: SourceFile[] = [];
  const besideLog = log && basename(resolve(path)) === 'wal' ? [await findSiblingSnap(path)] : [];
  for (const directory of [...besideLog, ...SNAP_DIRECTORIES.map((each) => join(path, each))]) {
    const names = (await listDirectory(directory)).filter((each) => DATABASE_NAME_PATTERN.test(each));
    for (const each of names.sort((a, b) => a.length - b.length))
      databases.push(await toSourceFile(join(directory, each), join(directory, each)));
  }
  if (log !== undefined || databases.length > 0) return { databases, log };
  if (found === undefined)
    throw new RaftError('no-such-file', `${name} has neither etcd's member/snap/db nor its member/wal.`, {
      suggestions: [`If only a backup is left, check and restore that: ${suggest('log verify', ['FILE'])}`],
    });
  throw new RaftError('unsupported', `${name} is not etcd data. Only etcd data can be salvaged.`, {
    suggestions: [suggest('log verify', [name], 'shows what to do about damage')],
  });
}

/** If `wal` is a symbolic link, `snap` can be next to the link or next to its target. */
async function findSiblingSnap(walPath: string): Promise<string> {
  const besideLink = join(walPath, '../snap');
  return (await listDirectory(besideLink)).length > 0 ? besideLink : join(await realpath(walPath), '../snap');
}

/** Resolves the path, so that a file that was given twice does not count as a second copy of its own values. */
async function toSourceFile(path: string, name: string): Promise<SourceFile> {
  return { path: await realpath(path).catch(() => path), name, isLog: false };
}

async function requireDatabase(path: string, name: string): Promise<SourceFile> {
  const isEtcd = (await detectStateFormat(path))?.system === 'etcd' || (await runFileParser(path, hasEtcdRecords));
  if (isEtcd) return await toSourceFile(path, name);
  throw new RaftError('damaged', `${name} is not an etcd database or backup, or it has no keys left.`, {
    suggestions: [suggest('log verify', [name], 'shows what it is')],
  });
}
