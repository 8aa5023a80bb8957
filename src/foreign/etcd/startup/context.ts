// Collects what the suggested commands need to know about an etcd member, and formats the parts that they share.

import { listLogArguments } from '../../../inspect/log/locate.ts';
import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import {
  type CheckedLog,
  findUnusedName,
  formatRefuseRepeat,
  type ServerFiles,
} from '../../../inspect/model/log-format.ts';
import { quoteOrRequire, quoteShellArg, requireVariable } from '../../../lib/text/quote.ts';
import { quoteArguments } from '../../../lib/text/suggestion.ts';
import type { EtcdDatabaseReport } from '../format/database.ts';
import { findCurrentMembers } from './current-members.ts';
import { findInstallationOfFiles, type MountedInstallation } from './installation.ts';
import { type MemberFiles, mayPrecedeRestore } from './member-files.ts';

/** Matches `member/wal` or `member/snap` at the end of a path. The part before it is the data directory. */
const MEMBER_SUBDIRECTORY_PATTERN = /(^|\/)member\/(wal|snap)\/?$/;

/** Matches what `requireVariable` returns. */
const VARIABLE_PATTERN = /"\$\{\w+:\?[^}]*\}"/g;

/** Matches a call of a program that a host may lack. */
const PROGRAM_PATTERN = /(?<=^|&& |\|\| )(etcd|etcdctl|etcdutl)(?= |$)/gm;

const WAL_DIRECTORY_VARIABLE = requireVariable('WAL_DIR', 'the --wal-dir of etcd, or else the path of member/wal');

export interface AdviceContext {
  readonly installation: MountedInstallation | undefined;
  readonly database: EtcdDatabaseReport | undefined;
  /** Whether the database may be from before the restore that began the log. */
  readonly mayPrecedeRestore: boolean;
  /** Such as `3.5.0`, from the database or else from the log. Empty if neither shows it. */
  readonly clusterVersion: string;
  /** Undefined without a log, because only the log records it. */
  readonly clusterId: string | undefined;
  /** The index up to which the log shows entries as committed; 0 without a log. */
  readonly commitIndex: number;
  /** This member. Undefined for one of several that has lost its log, because only the log records the ID. */
  readonly self: ForeignMember | undefined;
  readonly members: readonly ForeignMember[];
  /** The database's list, if damage hides which of those are still members. `members` is then empty. */
  readonly doubtfulMembers: readonly ForeignMember[];
  /** Quoted for a shell, like the directories below. */
  readonly dataDirectory: string;
  /** etcd's `--wal-dir`, or a variable for it if the log may be there. Undefined if the log is in `member/wal`. */
  readonly walDirectory: string | undefined;
  /** The arguments that name this member in a command of `raft log`. */
  readonly logArguments: string;
  /** Unused paths in the data directory: one to keep the member's present files, and one to restore into. */
  readonly oldDirectory: string;
  readonly newDirectory: string;
  /** What to salvage: `logArguments`, unless the log and the database are a copy outside one. */
  readonly salvageSource: string;
  /** The quoted path of the examined database, if it lies outside a data directory. A restore must read this file. */
  readonly databaseCopy?: string | undefined;
}

/** `files.directory` is `member/wal` or, without a log, `member/snap`. */
export async function collectAdviceContext(
  log: CheckedLog | undefined,
  files: ServerFiles,
  database: EtcdDatabaseReport | undefined,
  memberFiles?: MemberFiles,
): Promise<AdviceContext> {
  const id = log?.metadata.member;
  const isSelf = (member: ForeignMember) => member.id === id;
  const databaseMembers = await addMissingNames(database?.members ?? [], log);
  const loggedMembers =
    log === undefined || (database?.isReadable === true && databaseMembers.some(isSelf))
      ? []
      : [...(await log.readMembers()).values()];
  const listedMembers =
    loggedMembers.length > 0
      ? loggedMembers
      : await findCurrentMembers({ index: database?.index ?? 0n, members: databaseMembers }, files, log);
  const members = discardIfStale(listedMembers.filter(({ isRemoved }) => !isRemoved));
  const onlyMember = members.length === 1 ? members[0] : undefined;
  const path = [files.directory, files.absoluteDirectory].find((path) => MEMBER_SUBDIRECTORY_PATTERN.test(path));
  const dataDirectory =
    path === undefined
      ? requireVariable('DATA_DIR', 'the data directory')
      : quoteShellArg(path.replace(MEMBER_SUBDIRECTORY_PATTERN, '') || '.');
  const takenNames = path === undefined ? [] : await files.list('../..');
  const isCopy = path === undefined && database !== undefined;
  // A database without a log, or a log on its own, is also what a healthy member with `--wal-dir` looks like.
  const mayHaveWalDirectory = log === undefined || (path === undefined && !isCopy);
  const walDirectory = files.walDirectory && quoteShellArg(files.walDirectory);
  const quotedCopy =
    log && walDirectory ? quoteArguments(listLogArguments(log.location)).join(' ') : quoteShellArg(files.directory);
  const logArguments = walDirectory === undefined ? dataDirectory : `${dataDirectory} --wal-dir ${walDirectory}`;
  return {
    installation: await findInstallationOfFiles(files),
    database,
    mayPrecedeRestore: memberFiles !== undefined && mayPrecedeRestore(memberFiles),
    clusterVersion: database?.clusterVersion || memberFiles?.wal.clusterVersion || '',
    clusterId: log?.metadata.cluster,
    commitIndex: Number(log?.committedThrough ?? 0),
    self: id === undefined ? onlyMember : ([...listedMembers, ...databaseMembers].find(isSelf) ?? { id }),
    members,
    doubtfulMembers:
      listedMembers.length > 0 ? [] : discardIfStale(databaseMembers.filter(({ isRemoved }) => !isRemoved)),
    dataDirectory,
    walDirectory: walDirectory ?? (mayHaveWalDirectory ? WAL_DIRECTORY_VARIABLE : undefined),
    logArguments,
    oldDirectory: `${dataDirectory}/${findUnusedName('member.old', takenNames)}`,
    newDirectory: `${dataDirectory}/${findUnusedName('new', takenNames)}`,
    salvageSource: isCopy ? quotedCopy : logArguments,
    databaseCopy: isCopy ? quoteShellArg(`${files.absoluteDirectory.replace(/\/[^/]*$/, '')}/snap/db`) : undefined,
  };
}

/**
 * Returns no members if two of them share a URL. A restore with the etcdctl of 3.4 leaves the old cluster's members in
 * the database, and nothing there tells them from the current ones.
 */
export function discardIfStale(members: readonly ForeignMember[]): readonly ForeignMember[] {
  const urls = members.flatMap(({ peerUrls = [], isRemoved }) => (isRemoved ? [] : peerUrls));
  return new Set(urls).size < urls.length ? [] : members;
}

/** In some releases of 3.5, a member that joined through a snapshot has its name only in the log. */
async function addMissingNames(
  members: readonly ForeignMember[],
  log: CheckedLog | undefined,
): Promise<readonly ForeignMember[]> {
  if (log === undefined || members.every(({ name, isRemoved }) => name !== undefined || isRemoved)) return members;
  const loggedMembers = await log.readMembers();
  return members.map((member) => {
    const name = member.name ?? loggedMembers.get(member.id)?.name;
    return name === undefined ? member : { ...member, name };
  });
}

/** Joins commands, one per line, so that a command that fails stops the later ones. */
export function chainCommands(commands: readonly string[]): readonly string[] {
  return commands.map((line, i) => (i === commands.length - 1 || line.endsWith('\\') ? line : `${line} &&`));
}

/** Chains `commands` after checks of all that they need, so that a block that cannot finish does not stop etcd. */
export function chainAfterChecks({ oldDirectory }: AdviceContext, commands: readonly string[]): readonly string[] {
  const text = commands.join('\n');
  const variables = [...new Set(text.match(VARIABLE_PATTERN))];
  const programs = [...new Set(text.match(PROGRAM_PATTERN))];
  return chainCommands([
    ...variables.map((variable) => (variable.includes('{BACKUP:') ? `ls -d ${variable}` : `: ${variable}`)),
    ...(programs.length === 0 ? [] : [`hash ${programs.join(' ')}`]),
    ...(text.includes(oldDirectory) ? [formatRefuseRepeat(oldDirectory)] : []),
    ...commands,
  ]);
}

/**
 * Returns a command that fails unless etcd releases the member's files within 30 seconds. `flock` does not see the
 * OFD locks on the WAL, which are the only ones left if the database was deleted or replaced. /proc/locks has all.
 */
export function formatAwaitExit(dataDirectory: string, walDirectory?: string): string {
  // A separate log can be lost, and zsh aborts on a pattern without a match, so the inner shell lists its files.
  const files = walDirectory === undefined ? '"$@"' : '"$@" "$0"/* 2>/dev/null';
  const isLocked = `stat -c ":%i " ${files} | grep -qFf - /proc/locks`;
  return `timeout 30 sh -c 'while ${isLocked}; do echo "etcd is still running."; sleep 3; done' ${walDirectory ?? '-'} ${dataDirectory}/member/*/*`;
}

/** Returns `etcdctl` with the flags that reach `members`. Its default endpoint could belong to another cluster. */
export function formatEtcdctl(members: readonly ForeignMember[], tlsFlags: string): string {
  const urls = members.flatMap(({ clientUrls = [] }) => clientUrls.slice(0, 1)).join(',');
  return `etcdctl --endpoints=${quoteOrRequire(urls, 'ENDPOINT', 'the client URL of a running member')}${tlsFlags}`;
}

/** Returns the commands that free the space of old revisions. The backup keeps the history that they destroy. */
export function suggestCompaction(members: readonly ForeignMember[], revision: string, tlsFlags: string) {
  // `snapshot save` accepts only one endpoint, and a learner refuses the other commands.
  const etcdctl = formatEtcdctl([...members.filter(({ isLearner }) => !isLearner), ...members].slice(0, 1), tlsFlags);
  return {
    backup: `${etcdctl} snapshot save before-compact-${revision}.db`,
    compact: `${etcdctl} compact --physical ${revision}`,
    defrag: `${etcdctl} defrag --cluster`,
    disarm: `${etcdctl} alarm disarm`,
  };
}
