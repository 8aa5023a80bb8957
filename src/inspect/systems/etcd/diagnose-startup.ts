import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { CheckedLog, RestorableState, ServerFiles, StartupDiagnosis, StateReport } from '../log-format.ts';
import { findUnusedName } from '../log-format.ts';
import {
  buildRestorableState,
  collectMemberCommandArgs,
  type MemberCommandArgs,
  suggestDatabaseRestore,
  suggestMemberRejoin,
} from './advice.ts';
import { ETCD_DATABASE_PATH, readMemberDatabase, readMemberFiles } from './member-files.ts';
import type { EtcdDatabaseReport } from './replay/database.ts';
import { findStartupFailure, type StartupFailure } from './startup-failure.ts';

const MISSING_DATABASE_WARNING =
  'member/snap/db is missing or empty. etcd would make it again from its log, without what a restored backup had.';

/** Matches a `wal` outside `member`, as after a backup of `member` was unpacked directly into the data directory. */
const MISPLACED_WAL_PATTERN = /^(.*)(?<!\/member)\/wal$/;

const MEMBER_WAL_PATTERN = /^(.*)\/member\/wal$/;

/** Predicts whether an etcd member would start, and else suggests repairs. Paths in `files` are relative to `wal`. */
export async function diagnoseEtcdStartup(log: CheckedLog, files: ServerFiles): Promise<StartupDiagnosis> {
  // `hasAllFiles` is false if only a single WAL file is checked. The member's other files do not matter then.
  const memberFiles = log.hasAllFiles ? await readMemberFiles(files) : undefined;
  const database = memberFiles?.database;
  const stateReports = new Map<string, StateReport>(database === undefined ? [] : [[ETCD_DATABASE_PATH, database]]);
  const failure =
    memberFiles && (findStartupFailure(memberFiles, log) ?? (database && (await findMisplacedFiles(files))));
  if (failure === undefined && log.ok) {
    if (memberFiles === undefined) return { stateReports, advice: [] };
    const warnings = database === undefined ? [MISSING_DATABASE_WARNING] : [];
    return { stateReports, advice: [...warnings, ...(await suggestStrayFileRecovery(files))] };
  }
  const commandArgs = await collectMemberCommandArgs(log, files, database);
  const remedySteps = {
    replace: suggestMemberReplacement(commandArgs, database),
    // `true`: the member is already removed, so the steps omit `member remove`.
    'add again': ['To bring it back, on one of the others:', ...suggestMemberRejoin(commandArgs, true)],
    none: [],
  }[failure?.remedy ?? 'replace'];
  return {
    stateReports,
    failure: failure?.text,
    advice: [...(failure?.notes ?? []), ...remedySteps],
    // `add again` means that the member was removed. Its database no longer lists it, so do not offer a restore.
    restorable: failure?.remedy === 'add again' ? undefined : buildRestorableState(commandArgs, database),
  };
}

/** Returns advice for a member that has a database but no WAL. Paths in `files` are relative to `snap`. */
export async function suggestRecoveryWithoutWal(files: ServerFiles): Promise<readonly string[]> {
  const database = await readMemberDatabase(files);
  return [
    'Do not start etcd: it would begin a new log, and could lose its next writes.',
    'With --initial-cluster-state=new in a running cluster, it would end: "has already been bootstrapped".',
    ...suggestMemberReplacement(await collectMemberCommandArgs(undefined, files, database), database),
  ];
}

/** Returns the commands that restore the database of a member that has no WAL; undefined if it cannot be restored. */
export async function findRestorableDatabase(files: ServerFiles): Promise<RestorableState | undefined> {
  const database = await readMemberDatabase(files);
  return buildRestorableState(await collectMemberCommandArgs(undefined, files, database), database);
}

function suggestMemberReplacement(
  args: MemberCommandArgs,
  database: EtcdDatabaseReport | undefined,
): readonly string[] {
  const [restoreHeading = '', ...commands] = suggestDatabaseRestore(args, database);
  if (!args.hasOtherMembers) return [`It is the only member, so ${restoreHeading}`, ...commands];
  return [
    'If most of the other members run, they have all data. Replace this one. On one of them:',
    ...suggestMemberRejoin(args),
    `If most of them are lost, ${restoreHeading}`,
    ...commands,
  ];
}

/** Returns a failure if `wal` and `snap` are outside `member`, where etcd does not look for them. */
async function findMisplacedFiles(files: ServerFiles): Promise<StartupFailure | undefined> {
  const directory = MISPLACED_WAL_PATTERN.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined) return undefined;
  const quotedPath = quoteShellArg(directory);
  return {
    text: `With ${quotedPath} as its data directory, etcd would start empty: it looks for wal and snap in ${quotedPath}/member.`,
    notes: [
      'To move them, with etcd stopped:',
      ...suggestMoveIntoMember(quotedPath, await files.list('..')),
      'If this is only a copy of `member`, it is whole.',
    ],
    remedy: 'none',
  };
}

/** Returns advice if stray `wal` and `snap` directories are next to `member`. etcd has ignored the data in them. */
async function suggestStrayFileRecovery(files: ServerFiles): Promise<readonly string[]> {
  const directory = MEMBER_WAL_PATTERN.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined || !(await files.list('../../snap')).includes('db')) return [];
  const quotedPath = quoteShellArg(directory);
  return [
    `etcd does not use ${quotedPath}/wal and ${quotedPath}/snap. If they have the data that you miss, with etcd stopped:`,
    ...suggestMoveIntoMember(quotedPath, await files.list('../..')),
  ];
}

function suggestMoveIntoMember(quotedPath: string, takenNames: readonly string[]): readonly string[] {
  return [
    ...(takenNames.includes('member')
      ? [`  mv ${quotedPath}/member ${quotedPath}/${findUnusedName('member.old', takenNames)}`]
      : []),
    `  mkdir -m 700 ${quotedPath}/member && mv ${quotedPath}/wal ${quotedPath}/snap ${quotedPath}/member/`,
    `  chown -R --reference=${quotedPath} ${quotedPath}/member`,
  ];
}
