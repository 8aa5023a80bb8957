// Reads the directories for a recovery plan. One that cannot be used stops nothing, and is never passed over in silence.

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import { describeSystemError, getSystemErrorCode } from '../../lib/fs-errors.ts';
import { belongsToVolume } from '../../lib/volume.ts';
import { IDENTITY_FORMAT_VERSION, type NodeIdentity } from '../../logfmt/identity.ts';
import { isOwnUrl } from '../../node/own-address.ts';
import { readStartupSettings } from '../../node/startup-settings.ts';
import { nodeId } from '../../raft/model/brands.ts';
import type { Member } from '../../raft/model/configuration.ts';
import { listOldDataDirectories, NODE_FILE } from '../../raft/storage/layout.ts';
import { findFate, INDEXED_DIRECTORIES } from '../../raft/storage/own-files.ts';
import { listKnownMembers, readSurvivor, type Survivor } from './read-survivor.ts';

export interface NamedDirectory {
  readonly name: string;
  readonly directory: string;
  /** What a local cluster records about the node. */
  readonly expected?: Pick<NodeIdentity, 'id' | 'clusterId' | 'peers'> | undefined;
}

export interface LeftOutDirectory extends NamedDirectory {
  /** Why it is no survivor, as a clause. */
  readonly reason: string;
  /** Where its log ends: `none` if it has no log, and `unknown` if it cannot be read to the end. */
  readonly logEnd: Pick<Survivor, 'lastIndex' | 'lastTerm'> | 'none' | 'unknown';
}

/** Any other error, such as for data of a newer release, concerns the whole plan. */
const DIRECTORY_ERRORS: readonly RaftErrorCode[] = [
  'no-such-file',
  'damaged',
  'not-permitted',
  'disk-failed',
  'unexpected',
];

/** Throws for a path that does not exist, and for the only one if it is not usable. */
export async function readSurvivors(
  directories: readonly NamedDirectory[],
): Promise<{ readonly survivors: readonly Survivor[]; readonly leftOut: readonly LeftOutDirectory[] }> {
  const survivors: Survivor[] = [];
  const leftOut: LeftOutDirectory[] = [];
  const failures: { readonly named: NamedDirectory; readonly error: RaftError }[] = [];
  for (const named of directories) {
    const { name, directory, expected } = named;
    try {
      const survivor = await readSurvivor(name, directory);
      if (expected === undefined || expected.id === survivor.identity.id) survivors.push(survivor);
      else {
        const isComparable = survivor.identity.clusterId === expected.clusterId && survivor.damage === undefined;
        leftOut.push({
          ...named,
          reason: `${directory} has the data of another node`,
          logEnd: isComparable ? survivor : 'unknown',
        });
      }
    } catch (thrown) {
      const error = toRaftError(thrown);
      const isMistyped = expected === undefined && error.code === 'no-such-file' && !existsSync(directory);
      const isEmptied = expected !== undefined && !existsSync(join(directory, NODE_FILE));
      if (isMistyped || !(isEmptied || DIRECTORY_ERRORS.includes(error.code))) throw thrown;
      failures.push({ named, error });
    }
  }
  for (const { named, error } of failures) {
    const result = await readWithoutIdentity(named, error, survivors);
    if ('identity' in result) survivors.push(result);
    else leftOut.push(result);
  }
  const [first] = failures;
  if (survivors.length === 0 && directories.length === 1 && first && first.named.expected === undefined) {
    const { error, named } = first;
    if (error.code !== 'no-such-file' || typeof leftOut[0]?.logEnd !== 'object') throw error;
    throw new RaftError(
      error.code,
      `${named.directory} has a log, which may have the newest writes, but no node.json.`,
      {
        suggestions: ['Name it together with the directory of another member, or a copy of that.'],
      },
    );
  }
  return { survivors, leftOut };
}

/**
 * A log without `node.json` may have the newest writes. It counts if other files show it to be a member's, but never as
 * a vote.
 */
async function readWithoutIdentity(
  named: NamedDirectory,
  error: RaftError,
  others: readonly Survivor[],
): Promise<Survivor | LeftOutDirectory> {
  const { name, directory, expected } = named;
  const reason = error.message.replace(/\.$/, '');
  try {
    if (!(await hasLogOrSnapshot(directory))) {
      // A path that the user has named may be a level above or below the data.
      const isBlank = expected !== undefined || (await readdir(directory)).every(holdsNoData);
      return { ...named, reason, logEnd: isBlank ? 'none' : 'unknown' };
    }
  } catch (cause) {
    return { ...named, reason: `${directory} cannot be listed (${describeSystemError(cause)})`, logEnd: 'unknown' };
  }
  const settings = await readStartupSettings(directory).catch(() => undefined);
  const { clusterId = '', peers = [] } = others[0]?.identity ?? expected ?? {};
  const id = settings?.id ?? expected?.id ?? nodeId('1');
  const standIn = {
    formatVersion: IDENTITY_FORMAT_VERSION,
    clusterId,
    peers,
    id,
    name: settings?.name ?? name,
    incarnation: '',
  };
  const survivor = await readSurvivor(name, directory, standIn).catch(() => undefined);
  if (survivor === undefined) return { ...named, reason, logEnd: 'unknown' };
  // Unrelated clusters often have the same ids, but not at the same addresses.
  const isAtAddress = (member: Pick<Member, 'id' | 'url'>) =>
    member.id === id && settings !== undefined && member.url !== null && isOwnUrl(settings, member.url);
  const isMember = expected === undefined ? others.flatMap(listKnownMembers).some(isAtAddress) : expected.id === id;
  if (isMember && others.every((other) => other.identity.id !== id)) return survivor;
  const logEnd = survivor.damage === undefined ? survivor : 'unknown';
  return { ...named, reason: `${directory} has a log, but nothing that names its node`, logEnd };
}

async function hasLogOrSnapshot(directory: string): Promise<boolean> {
  for (const subdirectory of INDEXED_DIRECTORIES) {
    const names = await readdir(join(directory, subdirectory)).catch((error: unknown) =>
      getSystemErrorCode(error) === 'ENOENT' ? [] : Promise.reject(error),
    );
    if (names.some((name) => findFate(`${subdirectory}/${name}`) !== undefined)) return true;
  }
  return false;
}

function holdsNoData(name: string): boolean {
  return belongsToVolume(name) || (findFate(name) !== undefined && listOldDataDirectories([name]).length === 0);
}
