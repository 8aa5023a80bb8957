import {
  type CheckedLog,
  findUnusedName,
  type ServerFiles,
  type StartupDiagnosis,
} from '../../../inspect/model/log-format.ts';
import type { RecordedProgress, RecoveryDiagnosis, RestorableState } from '../../../inspect/model/recovery.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { type EtcdMember, openMember } from '../member.ts';
import {
  type AdviceContext,
  chainCommands,
  collectAdviceContext,
  formatAwaitExit,
  formatEtcdctl,
  suggestCompaction,
} from './context.ts';
import { formatTlsFlags } from './installation.ts';
import { ETCD_DATABASE_PATH, isDatabaseMismatched, type MemberFiles, readMemberDatabase } from './member-files.ts';
import { buildProcedures, formatSalvage, suggestObjectCheck } from './procedures.ts';
import { findStartupFailure, type StartupFailure } from './startup-failure.ts';
import { listUpgradeWarnings } from './upgrade-warnings.ts';

const MISSING_DATABASE_WARNING =
  'member/snap/db is missing or empty. etcd would rebuild it from its log, without any data that came from a restored backup.';

/** Only a warning, because a restore with etcd 3.4 also leaves the old members in the database. */
const UNLISTED_MEMBER_WARNING =
  'member/snap/db does not list this member. If it comes from another cluster, etcd would serve the wrong keys.';

const WAL_DIRECTORY_WARNING =
  'If etcd runs with --wal-dir, its log is there, and the member may be healthy: run raft again with --wal-dir DIR. The rest applies only if the log is lost.';

const RESCUE_INTRO = 'If quorum is permanently lost, stop them all and';

/** etcd 3.5.1 to 3.5.19 do not record a promotion in the database, so the member may be a voter. */
const LEARNER_NOTE =
  '# This member is or was a learner, and --force-new-cluster works only for a voter. A restore works for both.';

const LEARNER_DEFRAG_NOTE =
  'If a learner refuses the defrag, stop it and run `etcdutl defrag --data-dir DIR` as the owner of its files. Then start it, and clear the alarm again.';

/** A member that catches up from entry 1 writes faster than it compacts, and no defragmentation is in the log. */
const REFILL_WARNING =
  'Its database was full before, and can fill again while it catches up, which stops writes on all members. Start it with a larger --quota-backend-bytes until you have defragmented it.';

const DATABASE_AHEAD_NOTE =
  '# Its database may be ahead of the commit index in its log. In etcd 3.6.0 and all versions before 3.5.22, --force-new-cluster would then leave new members without the latest writes.';

const OLDER_DATABASE_NOTE =
  '# Warning: the log begins with a restore. If this database is from before it, these commands lose every write in the log. In that case, use raft log salvage instead.';

const RESTORE_INSTEAD_NOTE = '# Restore the database instead. The cluster gets a new ID. The old files are kept.';

const UPGRADE_FIRST_NOTE = '# If you run one of those versions, upgrade etcd first.';

/** Matches a `wal` outside `member`, as after a backup of `member` was unpacked directly into the data directory. */
const MISPLACED_WAL_PATTERN = /^(.*)(?<!\/member)\/wal$/;

const MEMBER_WAL_PATTERN = /^(.*)\/member\/wal$/;

/** Predicts whether an etcd member would start, and else suggests repairs. Paths in `files` are relative to `wal`. */
export async function diagnoseEtcdStartup(
  log: CheckedLog,
  files: ServerFiles,
  member: Pick<EtcdMember, 'readStartupFiles'> = openMember(log.location),
): Promise<StartupDiagnosis> {
  // `hasAllFiles` is false if only a single WAL file is checked. The member's other files do not matter then.
  const memberFiles = log.hasAllFiles ? await member.readStartupFiles() : undefined;
  const database = memberFiles?.database;
  const stateReports = new Map(database === undefined ? [] : [[ETCD_DATABASE_PATH, database]]);
  // A log that was moved aside, such as `wal.old`, is not the one that etcd would combine with the database.
  if (memberFiles !== undefined && files.absoluteDirectory.endsWith('/wal') && isDatabaseMismatched(memberFiles))
    return { stateReports, ...(await diagnoseMismatchedDatabase(files)) };
  const failure =
    memberFiles && (findStartupFailure(memberFiles, log) ?? (database && (await findMisplacedFiles(files))));
  const context = await collectAdviceContext(log, files, database, memberFiles);
  const { rejoin } = buildProcedures(context);
  // A recovery discards the entries after the commit index, but not what the database has applied.
  const appliedIndex = BigInt(Math.max(Number(log.committedThrough), database?.consistentIndex ?? 0));
  const isLearner = context.self?.isLearner === true;
  const asOnlyMember = {
    appliedIndex,
    commands: isLearner
      ? listLearnerRecovery(context)
      : [...listVoterRecovery(context, log), ...noteAlarms(context, memberFiles?.alarms)],
  };
  const common = { stateReports, isLearner, recorded: getRecordedProgress(context) };
  if (failure === undefined && log.ok) {
    if (memberFiles === undefined) return { ...common, advice: [], asOnlyMember };
    const advice = [
      ...suggestObjectCheck(context.salvageSource, database),
      ...listWarnings(memberFiles, log),
      ...(await listUpgradeWarnings(database?.members ?? [], files)),
      ...(await suggestStrayFileRecovery(files)),
    ];
    return { ...common, ...describeStartup(memberFiles, context), advice, asOnlyMember };
  }
  const rebuild = suggestRebuild(context, memberFiles, log);
  // Without a quorum, a rebuild stops at the log's commit index, which can trail what the database had applied.
  const suggestRescue = (others: readonly string[]) =>
    rebuild.length > 0 && (appliedIndex === log.committedThrough || context.members.length === 1)
      ? rebuild
      : suggestRestore(RESCUE_INTRO, context, others);
  const fallbackNote = rebuild.length === 0 ? [] : [describeRebuildFallback(context)];
  const refillWarning = memberFiles?.hasFilledDatabase ? [REFILL_WARNING] : [];
  const remedySteps = {
    replace: [...refillWarning, ...rebuild, ...fallbackNote, ...suggestMemberReplacement(context)],
    'add again': [...refillWarning, 'To rebuild it from the other members:', ...indent(rejoin)],
    'free space': suggestFreeingSpace(context),
    none: [],
  }[failure?.remedy ?? 'replace'];
  return {
    ...common,
    failure: failure?.text,
    advice: [...(failure?.notes ?? []), ...remedySteps, ...suggestDisarming(context, memberFiles)],
    // `add again` means that the member was removed. Its database no longer lists it, so do not offer a restore.
    restorable: failure?.remedy === 'add again' ? undefined : buildRestorableState(context),
    suggestRescue: failure?.remedy === 'add again' ? undefined : memberFiles && suggestRescue,
    asOnlyMember: failure?.isIntact && log.ok ? asOnlyMember : undefined,
  };
}

/** Offers no recovery: the files do not show which of the two belongs here, and the wrong one has the wrong keys. */
async function diagnoseMismatchedDatabase(files: ServerFiles): Promise<Omit<StartupDiagnosis, 'stateReports'>> {
  const directory = quoteShellArg(files.absoluteDirectory.replace(/\/wal$/, ''));
  const wal = files.walDirectory === undefined ? `${directory}/wal` : quoteShellArg(files.walDirectory);
  const takenNames = await files.list('..');
  const [otherDatabase, otherLog] = ['db.other', 'wal.other'].map(
    (name) => `${directory}/${findUnusedName(name, takenNames)}`,
  );
  const advice = [
    'Its database has no member in common with its log: one of them is from another cluster, or from before a restore.',
    `See whose log it is with \`raft log inspect ${wal}\`. If it is this member's, stop etcd, move the database aside, and run raft again:`,
    `  mv ${directory}/snap/db ${otherDatabase}`,
    `If the cluster was restored from that database, and raft proposes a salvage, add --backup ${otherDatabase}.`,
    "Only if the log is another cluster's, move it aside instead. That drops its writes:",
    `  mv ${wal} ${otherLog}`,
  ];
  return {
    failure: 'Do not start etcd: it could serve the wrong keys.',
    advice,
    recorded: { appliedIndex: undefined, memberIds: [] },
    suggestRescue: () => advice,
  };
}

function describeStartup(
  memberFiles: MemberFiles,
  { members }: AdviceContext,
): Pick<StartupDiagnosis, 'verdict' | 'notChecked'> {
  const { version, isVersionKnown } = memberFiles;
  const isAlone = members.length === 1;
  const notChecked = [
    'its settings, certificates and file permissions',
    'free disk space',
    'the contents of keys and requests',
    ...(isAlone ? [] : ['whether the other members have removed it']),
  ];
  if (isVersionKnown) {
    const condition = isAlone ? '' : ', if a majority of its cluster is running';
    return { verdict: `etcd ${version} would start and serve${condition}.`, notChecked };
  }
  const reason = version === undefined ? 'the files do not show its version' : `version ${version} is not known`;
  return {
    verdict: 'Found nothing that would keep etcd from starting and serving.',
    notChecked: [...notChecked, `which snapshot etcd loads (${reason})`],
  };
}

function listWarnings({ database }: MemberFiles, { metadata }: CheckedLog): readonly string[] {
  if (database === undefined) return [MISSING_DATABASE_WARNING];
  const isListed = database.members.some(({ id }) => id === metadata.member);
  return isListed || database.members.length === 0 ? [] : [UNLISTED_MEMBER_WARNING];
}

/** Returns advice for a member that has a database but no WAL. Paths in `files` are relative to `snap`. */
export async function suggestRecoveryWithoutWal(files: ServerFiles): Promise<readonly string[]> {
  const database = await readMemberDatabase(files);
  return [
    WAL_DIRECTORY_WARNING,
    'Do not start etcd: it would create a new log, and could lose its next writes.',
    'With --initial-cluster-state=new in a running cluster, it would exit: "has already been bootstrapped".',
    ...suggestMemberReplacement(await collectAdviceContext(undefined, files, database)),
  ];
}

/** Returns how to restore or salvage the database of a member that has no WAL. */
export async function diagnoseDatabaseWithoutWal(files: ServerFiles): Promise<RecoveryDiagnosis> {
  const context = await collectAdviceContext(undefined, files, await readMemberDatabase(files));
  return {
    recorded: getRecordedProgress(context),
    restorable: buildRestorableState(context),
    suggestRescue: (others) => suggestRestore(RESCUE_INTRO, context, others),
  };
}

function getRecordedProgress({ database }: AdviceContext): RecordedProgress | undefined {
  if (database === undefined) return undefined;
  const { isReadable, consistentIndex, members } = database;
  return {
    appliedIndex: isReadable || consistentIndex > 0 ? BigInt(consistentIndex) : undefined,
    memberIds: isReadable ? members.map(({ id }) => id).sort() : [],
  };
}

function listLearnerRecovery(context: AdviceContext): readonly string[] {
  const database = canRestoreAllCommits(context) ? context.database : undefined;
  const { restore, restoreAlone = restore } = buildProcedures({ ...context, database });
  const salvage = database === undefined ? formatSalvage(context, [context.salvageSource]) : [];
  return [LEARNER_NOTE, ...salvage, ...restoreAlone, ...noteAlarms(context, database?.alarms)];
}

/**
 * After a crash, the log's commit index trails the database, and older versions force a new cluster by dropping applied
 * entries from the log. The files do not show the patch version, so a restore is preferred where most releases do that.
 */
function listVoterRecovery(context: AdviceContext, log: CheckedLog): readonly string[] {
  const { continueAlone, restoreAlone } = buildProcedures(context);
  if (!mayDatabaseBeAhead(context, log)) return continueAlone;
  const isOldVersion = /^3\.[45]\./.test(context.clusterVersion);
  return isOldVersion && restoreAlone !== undefined && canRestoreAllCommits(context)
    ? [DATABASE_AHEAD_NOTE, RESTORE_INSTEAD_NOTE, ...restoreAlone]
    : [DATABASE_AHEAD_NOTE, UPGRADE_FIRST_NOTE, ...continueAlone];
}

function mayDatabaseBeAhead({ database, clusterVersion, commitIndex }: AdviceContext, { last }: CheckedLog): boolean {
  // etcd 3.4 stores leases and members without advancing the database's index.
  const isIndexKnown = database !== undefined && !clusterVersion.startsWith('3.4.');
  return (isIndexKnown ? database.consistentIndex : (last?.index ?? 0)) > commitIndex;
}

function canRestoreAllCommits(context: AdviceContext): boolean {
  const { database, commitIndex } = context;
  return !buildProcedures(context).restoresBackup && database?.ok === true && database.consistentIndex >= commitIndex;
}

function buildRestorableState(context: AdviceContext): RestorableState | undefined {
  const { restoresBackup } = buildProcedures(context);
  const appliedIndex = BigInt(context.database?.consistentIndex ?? 0);
  return restoresBackup || context.database?.ok !== true || appliedIndex === 0n
    ? undefined
    : { appliedIndex, commands: listDatabaseRestore(context) };
}

function listDatabaseRestore(context: AdviceContext): readonly string[] {
  const warning = context.mayPrecedeRestore ? [OLDER_DATABASE_NOTE] : [];
  return [...warning, ...buildProcedures(context).restore, ...noteAlarms(context, context.database?.alarms)];
}

function noteAlarms({ self, installation }: AdviceContext, alarms: MemberFiles['alarms'] = []): readonly string[] {
  if (alarms.length === 0) return [];
  const name = alarms.some(({ isCorrupt }) => isCorrupt) ? 'CORRUPT' : 'NOSPACE';
  const url = quoteShellArg(self?.clientUrls?.[0] ?? 'URL');
  return [
    `# Its ${name} alarm can survive this. If etcd then refuses writes, run raft status --server ${url}${formatTlsFlags(installation)}`,
  ];
}

/** Returns the repair that loses nothing, if only the database is missing, damaged or stale. */
function suggestRebuild(context: AdviceContext, files: MemberFiles | undefined, log: CheckedLog): readonly string[] {
  const { rebuild } = buildProcedures(context);
  if (rebuild === undefined || !log.ok || !files?.canRebuild || files.wal.selfRemovalIndex > 0) return [];
  const { database, starts } = files;
  if (database?.ok && starts.every(({ snapshotIndex }) => snapshotIndex <= database.consistentIndex)) return [];
  const needsQuorum = context.members.length !== 1 && (log.last?.index ?? 0n) > log.committedThrough;
  const loss = needsQuorum
    ? `Entries after ${log.committedThrough} are applied only once it has a quorum`
    : 'No writes are lost';
  const rebuildSteps = [
    `Its log is intact from entry 1, so let etcd rebuild its database from it. ${loss}:`,
    ...indent(rebuild),
  ];
  if (context.members.length === 1) return rebuildSteps;
  const diffCommand = `\`raft log diff --alone ${context.logArguments}\``;
  // Without a quorum, a rebuild stops at the log's commit index, while a salvage keeps what the database had applied.
  return (database?.consistentIndex ?? 0) > context.commitIndex
    ? [
        `If quorum is permanently lost, run ${diffCommand} instead: a rebuild would drop the latest writes.`,
        ...rebuildSteps,
      ]
    : [
        ...rebuildSteps,
        `If quorum is permanently lost, the rebuild does not restore it. Stop etcd again, and run ${diffCommand}.`,
      ];
}

/** The other steps read the old database, and refuse to run while the rebuild's `oldDirectory` exists. */
function describeRebuildFallback({ dataDirectory, oldDirectory }: AdviceContext): string {
  const snap = `${dataDirectory}/member/snap`;
  return `Use the steps below only if the rebuild fails. Undo it first: stop etcd, move any new ${snap} aside, and run \`mv -T ${oldDirectory}/snap ${snap} && rmdir ${oldDirectory}\`.`;
}

function suggestMemberReplacement(context: AdviceContext): readonly string[] {
  if (context.members.length === 1) return suggestRestore('It is the only member, so', context);
  return [
    'If the other members have a quorum, they have all the data. Replace this one:',
    ...indent(buildProcedures(context).rejoin),
    'If quorum is permanently lost, another survivor may have newer data. Compare them with `raft log diff`, unless you already have.',
    ...suggestRestore('If this is the only survivor, or none has newer data, stop all members and', context),
  ];
}

/** A salvage has no history, so it is only for a database that lacks something. `others` are quoted directories. */
function suggestRestore(intro: string, context: AdviceContext, others: readonly string[] = []): readonly string[] {
  const { database, members } = context;
  if (canRestoreAllCommits(context))
    return [
      `${intro} restore this database. That loses any writes after entry ${database?.consistentIndex}:`,
      ...indent(listDatabaseRestore(context)),
    ];
  return [
    `${intro} salvage what is left. If you have a backup, add --backup FILE: later writes may be recovered too.`,
    ...(members.length === 1 || others.length > 0
      ? []
      : ['  # Also pass copies of the data directories of the other members: they fill the gaps.']),
    ...indent(formatSalvage(context, [context.salvageSource, ...others])),
    'Read what it reports. Then restore that file, or set BACKUP to a backup and lose all writes since it was saved:',
    ...indent(buildProcedures({ ...context, database: undefined }).restore),
  ];
}

function suggestFreeingSpace({
  self,
  members,
  database,
  installation,
  logArguments,
}: AdviceContext): readonly string[] {
  const revision = String(database?.metadata.revision ?? 1);
  // Prefer this member, because the others may be lost.
  const targets = self?.clientUrls?.length ? [self, ...members] : members;
  const { backup, compact, defrag, disarm } = suggestCompaction(targets, revision, formatTlsFlags(installation));
  const isAlone = members.length === 1;
  const [compaction, loss] = database?.isCompacted
    ? [[], '']
    : [chainCommands([backup, compact]), ', which deletes the old revisions of all keys,'];
  return [
    ...(isAlone ? [] : [`If quorum is permanently lost, first run \`raft log diff --alone ${logArguments}\`.`]),
    `Start etcd${isAlone ? '' : ', and wait for a quorum'}. Then free space${loss} and clear the alarm:`,
    // `compact` fails if it has been done before, and `defrag` if any member is down or a learner. Neither stops the rest.
    ...indent([...compaction, defrag, disarm]),
    ...(members.some(({ isLearner }) => isLearner) ? [LEARNER_DEFRAG_NOTE] : []),
    'If the keys themselves need that much space, restart all members with a larger --quota-backend-bytes, and clear the alarm again.',
  ];
}

/** A CORRUPT alarm outlasts both the replacement of its member and a restore. */
function suggestDisarming({ members, installation }: AdviceContext, files: MemberFiles | undefined): readonly string[] {
  if (files?.alarms.some(({ isCorrupt }) => isCorrupt) !== true) return [];
  const etcdctl = formatEtcdctl(members, formatTlsFlags(installation));
  return ['Once only members with good data are running, clear the alarm:', `  ${etcdctl} alarm disarm`];
}

function indent(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}

/** Returns a failure if `wal` and `snap` are outside `member`, where etcd does not look for them. */
async function findMisplacedFiles(files: ServerFiles): Promise<StartupFailure | undefined> {
  const directory = MISPLACED_WAL_PATTERN.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined || files.walDirectory !== undefined) return undefined;
  const quotedPath = quoteShellArg(directory);
  return {
    text: `With ${quotedPath} as its data directory, etcd would start empty: it looks for wal and snap in ${quotedPath}/member.`,
    notes: [
      'To move them, with etcd stopped:',
      ...suggestMoveIntoMember(quotedPath, await files.list('..')),
      'If this is only a copy of `member`, it is intact.',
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
    `etcd does not use ${quotedPath}/wal and ${quotedPath}/snap. If they hold your missing data, stop etcd and run:`,
    ...suggestMoveIntoMember(quotedPath, await files.list('../..')),
  ];
}

function suggestMoveIntoMember(quotedPath: string, takenNames: readonly string[]): readonly string[] {
  return [
    ...(takenNames.includes('member')
      ? [
          `  ${formatAwaitExit(quotedPath)} &&`,
          `  mv -T ${quotedPath}/member ${quotedPath}/${findUnusedName('member.old', takenNames)} &&`,
        ]
      : []),
    `  mkdir -m 700 ${quotedPath}/member && mv ${quotedPath}/wal ${quotedPath}/snap ${quotedPath}/member/ &&`,
    `  chown -R --reference=${quotedPath} ${quotedPath}/member`,
  ];
}
