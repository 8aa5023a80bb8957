// Collects what the suggested commands need to know about an etcd member, and formats the parts that they share.

import { quoteOrRequire, quoteShellArg, requireVariable } from '../../../../lib/text/quote.ts';
import type { ForeignMember } from '../../foreign-entry.ts';
import { type CheckedLog, findFact, findUnusedName, type ServerFiles } from '../../log-format.ts';
import { findInstallationOfFiles, type MountedInstallation } from '../installation.ts';
import type { EtcdDatabaseReport } from '../replay/database.ts';

/** Matches `member/wal` or `member/snap` at the end of a path. The part before it is the data directory. */
const MEMBER_SUBDIRECTORY_PATTERN = /(^|\/)member\/(wal|snap)\/?$/;

export interface AdviceContext {
  readonly installation: MountedInstallation | undefined;
  readonly database: EtcdDatabaseReport | undefined;
  /** This member. Undefined for one of several that has lost its log, because only the log records the ID. */
  readonly self: ForeignMember | undefined;
  readonly members: readonly ForeignMember[];
  /** Quoted for a shell, like the directories below. */
  readonly dataDirectory: string;
  /** Unused paths in the data directory: one to keep the member's present files, and one to restore into. */
  readonly oldDirectory: string;
  readonly newDirectory: string;
}

/** `files.directory` is `member/wal` or, without a log, `member/snap`. */
export async function collectAdviceContext(
  log: CheckedLog | undefined,
  files: ServerFiles,
  database: EtcdDatabaseReport | undefined,
): Promise<AdviceContext> {
  const id = log && findFact(log.facts, 'member');
  const isSelf = (member: ForeignMember) => member.id === id;
  const databaseMembers = database?.members ?? [];
  const knownMembers =
    log === undefined || (database?.isReadable === true && databaseMembers.some(isSelf))
      ? databaseMembers
      : [...(await log.readMembers()).values()];
  const members = (knownMembers.length > 0 ? knownMembers : databaseMembers).filter(({ isRemoved }) => !isRemoved);
  const onlyMember = members.length === 1 ? members[0] : undefined;
  const path = [files.directory, files.absoluteDirectory].find((path) => MEMBER_SUBDIRECTORY_PATTERN.test(path));
  const dataDirectory =
    path === undefined
      ? requireVariable('DATA_DIR', 'the data directory')
      : quoteShellArg(path.replace(MEMBER_SUBDIRECTORY_PATTERN, '') || '.');
  const takenNames = path === undefined ? [] : await files.list('../..');
  return {
    installation: await findInstallationOfFiles(files),
    database,
    self: id === undefined ? onlyMember : (knownMembers.find(isSelf) ?? { id }),
    members,
    dataDirectory,
    oldDirectory: `${dataDirectory}/${findUnusedName('member.old', takenNames)}`,
    newDirectory: `${dataDirectory}/${findUnusedName('new', takenNames)}`,
  };
}

/** Joins commands, one per line, so that a command that fails stops the later ones. */
export function chainCommands(commands: readonly string[]): readonly string[] {
  return commands.map((line, i) => (i === commands.length - 1 || line.endsWith('\\') ? line : `${line} &&`));
}

/** Returns `etcdctl` with the flags that reach `members`. Its default endpoint could belong to another cluster. */
export function formatEtcdctl(members: readonly ForeignMember[], tlsFlags: string): string {
  const urls = members.flatMap(({ clientUrls = [] }) => clientUrls.slice(0, 1)).join(',');
  return `etcdctl --endpoints=${quoteOrRequire(urls, 'ENDPOINT', 'the client URL of a running member')}${tlsFlags}`;
}

/** Returns the commands that free the space of old revisions. The backup keeps the history that they destroy. */
export function suggestCompaction(members: readonly ForeignMember[], revision: string, tlsFlags: string) {
  // `snapshot save` accepts only one endpoint.
  const etcdctl = formatEtcdctl(members.slice(0, 1), tlsFlags);
  return {
    backup: `${etcdctl} snapshot save before-compact-${revision}.db`,
    compact: `${etcdctl} compact --physical ${revision}`,
    defrag: `${etcdctl} defrag --cluster`,
    disarm: `${etcdctl} alarm disarm`,
  };
}
