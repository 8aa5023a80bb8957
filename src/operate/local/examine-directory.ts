// Finds out why a local node is down, from its data directory as it is now. It reads names, sizes and small files only.

import { createHash } from 'node:crypto';
import { readdir, readFile, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { readPendingReplacement } from '../../inspect/log/pending-files.ts';
import { getSystemErrorCode, isPermissionError } from '../../lib/fs-errors.ts';
import { countFreeBytes } from '../../lib/sys/free-space.ts';
import { decodeIdentity } from '../../logfmt/identity.ts';
import { type Decoded, decodeHardState } from '../../logfmt/records.ts';
import { LOG_DIRECTORY, NODE_FILE, STATE_FILE } from '../../raft/storage/layout.ts';
import { findFate, INDEXED_DIRECTORIES } from '../../raft/storage/own-files.ts';
import type { DirectoryState } from '../advice/situation.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { readRecentLines } from './output.ts';

/** A start writes a few small files. */
const START_BYTES_MIN = 64 * 1024;

const DAMAGE_RECORD = /^\S+ info found damage \(files ([0-9a-f]+)\): (.*)$/;

export interface DirectoryFinding {
  readonly directory: DirectoryState;
  /** What is wrong with the directory, as a clause. Missing if nothing is. */
  readonly reason?: string;
}

export async function examineDirectory(node: ClusterNode, cluster: Cluster): Promise<DirectoryFinding> {
  try {
    return await examineFiles(node, cluster);
  } catch (error) {
    // Any other failure is for the node's start to explain.
    if (!isPermissionError(error)) return { directory: { type: 'usable', path: node.dataDir } };
    return { directory: { type: 'unreadable', path: node.dataDir }, reason: `this user may not read ${node.dataDir}` };
  }
}

async function examineFiles(node: ClusterNode, { clusterId, nodes }: Cluster): Promise<DirectoryFinding> {
  const path = node.dataDir;
  const found = (type: 'empty' | 'damaged' | 'full' | 'other-cluster', reason: string) => ({
    directory: { type, path },
    reason,
  });
  const cause = (await readPendingReplacement(path))?.cause.type;
  if (cause !== undefined)
    return { directory: { type: 'pending', cause, path }, reason: `its ${cause} has not finished` };
  const identity = await readDecoded(join(path, NODE_FILE), decodeIdentity);
  if (identity === undefined) {
    if ((await listNames(join(path, LOG_DIRECTORY))).length > 0)
      return found('damaged', `${path} has a log, but no ${NODE_FILE}`);
    return node.established ? found('empty', `${path} has no data`) : { directory: { type: 'new', path } };
  }
  if (identity.type === 'damaged') return found('damaged', `${join(path, NODE_FILE)} is damaged`);
  if (identity.type === 'value' && identity.value.clusterId !== clusterId)
    return found('other-cluster', `${path} has the data of another cluster`);
  if (identity.type === 'value' && identity.value.id !== node.id) {
    const owner = nodes.find(({ id }) => id === identity.value.id)?.name ?? identity.value.name;
    return { directory: { type: 'misplaced', owner, path }, reason: `${path} has the data of ${owner}` };
  }
  const state = await readDecoded(join(path, STATE_FILE), decodeHardState);
  if (identity.type === 'value' && (state === undefined || state.type === 'damaged'))
    return found('damaged', `${join(path, STATE_FILE)} is ${state === undefined ? 'missing' : 'damaged'}`);
  const damage = await findReportedDamage(node);
  if (damage !== undefined) return found('damaged', damage);
  if (countFreeBytes(await statfs(path)) < START_BYTES_MIN) return found('full', 'its disk is full');
  return { directory: { type: node.established || node.joins === null ? 'usable' : 'new', path } };
}

/** Returns the line with which a node records in its output that it has found these very files damaged. */
export async function formatDamageRecord(dataDir: string, message: string): Promise<string> {
  const [reason] = message.split(/\.(?:\s|$)/);
  return `found damage (files ${computeFingerprint(await statDataFiles(dataDir))}): ${reason}`;
}

/** Returns the damage that the node has reported, unless a file has changed since. Finding it anew would need a scan. */
async function findReportedDamage(node: ClusterNode): Promise<string | undefined> {
  const records = (await readRecentLines(node.outputPath)).map((line) => DAMAGE_RECORD.exec(line));
  const [, fingerprint, reason] = records.findLast((record) => record !== null) ?? [];
  if (fingerprint === undefined) return undefined;
  return fingerprint === computeFingerprint(await statDataFiles(node.dataDir)) ? reason : undefined;
}

async function statDataFiles(dataDir: string) {
  const paths = [NODE_FILE, STATE_FILE];
  for (const directory of INDEXED_DIRECTORIES)
    for (const name of await listNames(join(dataDir, directory))) paths.push(`${directory}/${name}`);
  const files = paths
    .filter((path) => findFate(path) !== undefined)
    .map(async (path) => ({ path, stats: await stat(join(dataDir, path)).catch(ignoreMissing) }));
  return (await Promise.all(files)).flatMap(({ path, stats }) => (stats === undefined ? [] : { path, stats }));
}

function computeFingerprint(files: Awaited<ReturnType<typeof statDataFiles>>): string {
  const lines = files.map(({ path, stats }) => `${path} ${stats.ino} ${stats.size} ${stats.mtimeMs}`);
  return createHash('sha256').update(lines.sort().join('\n')).digest('hex').slice(0, 12);
}

async function readDecoded<T>(
  path: string,
  decode: (bytes: Uint8Array) => Decoded<T>,
): Promise<Decoded<T> | undefined> {
  const bytes = await readFile(path).catch(ignoreMissing);
  return bytes && decode(bytes);
}

async function listNames(directory: string): Promise<readonly string[]> {
  return (await readdir(directory).catch(ignoreMissing)) ?? [];
}

function ignoreMissing(error: unknown): undefined {
  if (getSystemErrorCode(error) !== 'ENOENT') throw error;
  return undefined;
}
