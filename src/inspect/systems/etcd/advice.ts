// Builds the `etcdctl` and `etcdutl` commands to suggest for replacing or restoring a broken etcd member.

import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { ForeignMember } from '../foreign-entry.ts';
import {
  type CheckedLog,
  findFact,
  findUnusedName,
  type RestorableState,
  type ServerFiles,
  type StateReport,
} from '../log-format.ts';
import type { EtcdDatabaseReport } from './replay/database.ts';

/** Matches `member/wal` or `member/snap` at the end of a path. The part before it is the data directory. */
const MEMBER_SUBDIRECTORY_PATTERN = /(^|\/)member\/(wal|snap)\/?$/;

const PLACEHOLDER_MEMBER: Required<Pick<ForeignMember, 'name' | 'peerUrls'>> = {
  name: 'NAME',
  peerUrls: ['http://HOST:2380'],
};

/** The values about a member that go into the suggested commands, quoted for a shell. */
export interface MemberCommandArgs {
  /** The member ID; undefined without a log, because only the log records it. */
  readonly id: string | undefined;
  readonly name: string;
  readonly peerUrls: string;
  /** All members, in the syntax of `--initial-cluster`. */
  readonly initialCluster: string;
  readonly hasOtherMembers: boolean;
  readonly dataDirectory: string;
  /** Unused names in the data directory: one to move the member's files aside to, and one to restore into. */
  readonly moveAsideDirectory: string;
  readonly restoreDirectory: string;
}

/** Collects the command arguments. `files.directory` is `member/wal` or, without a log, `member/snap`. */
export async function collectMemberCommandArgs(
  log: CheckedLog | undefined,
  files: ServerFiles,
  database: EtcdDatabaseReport | undefined,
): Promise<MemberCommandArgs> {
  const id = log && findFact(log.facts, 'member');
  const databaseMembers = database?.members ?? [];
  const logMembers = (await log?.readMembers()) ?? new Map<string, ForeignMember>();
  const members =
    databaseMembers.length > 0
      ? databaseMembers
      : [...logMembers.values()].filter(({ isRemoved }) => isRemoved !== true);
  const onlyMember = members.length === 1 ? members[0] : undefined;
  const knownMember =
    id === undefined ? onlyMember : (databaseMembers.find((member) => member.id === id) ?? logMembers.get(id));
  const thisMember = { id: '', ...PLACEHOLDER_MEMBER, ...knownMember };
  const isInDataDirectory = MEMBER_SUBDIRECTORY_PATTERN.test(files.directory);
  const takenNames = isInDataDirectory ? await files.list('../..') : [];
  return {
    id,
    name: quoteShellArg(thisMember.name),
    peerUrls: quoteShellArg(thisMember.peerUrls.join(',')),
    initialCluster: quoteShellArg(
      (members.length === 0 ? [thisMember] : members).map(formatInitialClusterEntry).join(','),
    ),
    hasOtherMembers: members.length !== 1,
    dataDirectory: isInDataDirectory
      ? quoteShellArg(files.directory.replace(MEMBER_SUBDIRECTORY_PATTERN, '') || '.')
      : 'DATA-DIRECTORY',
    moveAsideDirectory: findUnusedName('member.old', takenNames),
    restoreDirectory: findUnusedName('new', takenNames),
  };
}

function formatInitialClusterEntry(member: ForeignMember): string {
  const { name, peerUrls } = { ...PLACEHOLDER_MEMBER, ...member };
  return peerUrls.map((url) => `${name}=${url}`).join(',');
}

/** Returns the steps that re-add a member with an empty data directory, so that it copies the data from the others. */
export function suggestMemberRejoin(
  { id = 'ID   # see `etcdctl member list`', name, peerUrls, dataDirectory, moveAsideDirectory }: MemberCommandArgs,
  isAlreadyRemoved = false,
): readonly string[] {
  return [
    ...(isAlreadyRemoved ? [] : [`  etcdctl member remove ${id}`]),
    `  etcdctl member add ${name} --peer-urls=${peerUrls}`,
    'Then here, with etcd stopped:',
    `  mv ${dataDirectory}/member ${dataDirectory}/${moveAsideDirectory}`,
    '  # Start etcd with --initial-cluster-state=existing and the --initial-cluster that `member add` printed.',
  ];
}

/**
 * Returns the steps that bootstrap a new cluster from the member's database, or from a backup if the database is not
 * intact. The first line is a heading; the commands follow, indented by two spaces.
 */
export function suggestDatabaseRestore(
  args: MemberCommandArgs,
  database: EtcdDatabaseReport | undefined,
): readonly string[] {
  const { name, peerUrls, initialCluster, hasOtherMembers, dataDirectory, moveAsideDirectory, restoreDirectory } = args;
  const isIntact = database?.ok === true;
  const whichDatabaseText = hasOtherMembers
    ? 'that of the member with the highest consistent index'
    : 'this one is whole';
  const restoreSourceArgs = isIntact ? `${dataDirectory}/member/snap/db --skip-hash-check` : 'BACKUP';
  return [
    isIntact
      ? `restore a state (${whichDatabaseText}):`
      : `restore the last backup${hasOtherMembers ? ', or member/snap/db of another member with --skip-hash-check' : ''}:`,
    `  etcdutl snapshot restore ${restoreSourceArgs} --data-dir ${dataDirectory}/${restoreDirectory} \\`,
    `    --name ${name} --initial-advertise-peer-urls ${peerUrls} --initial-cluster ${initialCluster}`,
    `  mv ${dataDirectory}/member ${dataDirectory}/${moveAsideDirectory} && mv ${dataDirectory}/${restoreDirectory}/member ${dataDirectory}/`,
    `  rmdir ${dataDirectory}/${restoreDirectory}`,
    `  chown -R --reference=${dataDirectory} ${dataDirectory}/member`,
    ...(hasOtherMembers ? ['  # The same on each member, from the same file, with its own name and URL.'] : []),
  ];
}

/** Returns the database's applied index and the commands that restore it. Undefined if it is damaged or at index 0. */
export function buildRestorableState(
  args: MemberCommandArgs,
  database: EtcdDatabaseReport | undefined,
): RestorableState | undefined {
  if (database?.ok !== true || database.consistentIndex === 0) return undefined;
  const [, ...commands] = suggestDatabaseRestore(args, database);
  return { appliedIndex: BigInt(database.consistentIndex), commands: commands.map((line) => line.slice(2)) };
}

/** Returns the steps that restore an intact database file, if it lacks the trailing SHA-256 of a backup. */
export function suggestRestoreWithoutHash(quotedPath: string, { facts }: StateReport): readonly string[] {
  if (findFact(facts, 'hash') !== undefined) return [];
  return [
    'It has no SHA-256 at its end. A copy of member/snap/db never has one, but a backup does: then its end is missing.',
    'To restore it:',
    `  etcdutl snapshot restore ${quotedPath} --skip-hash-check`,
  ];
}

/** Returns advice for a damaged backup. */
export function suggestOtherBackup(quotedPath: string): readonly string[] {
  return [
    'Save a new backup if the cluster runs: etcdctl snapshot save FILE',
    'If not, restore another backup, or member/snap/db of a member. `raft log verify FILE` checks both.',
    'If there is none, and only the hash of this one is wrong, restore it with its wrong bytes:',
    `  etcdutl snapshot restore ${quotedPath} --skip-hash-check`,
  ];
}
