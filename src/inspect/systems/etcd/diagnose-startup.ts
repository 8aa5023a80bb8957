import { quoteShellArg } from '../../../lib/text/quote.ts';
import type {
  CheckedLog,
  RestorableState,
  ServerFiles,
  StartupDiagnosis,
  StateReport,
} from '../log-format.ts';
import { findUnusedName } from '../log-format.ts';
import {
  buildRestorableState,
  collectMemberArguments,
  type MemberArguments,
  suggestMemberRejoin,
  suggestStateRestore,
} from './advice.ts';
import { readMemberFiles, readStateFile, STATE_FILE } from './member-files.ts';
import type { EtcdState } from './replay/database.ts';
import { findStartupFailure, type StartupFailure } from './startup-failure.ts';

const MISSING_DATABASE_WARNING =
  'member/snap/db is missing or empty. etcd would make it again from its log, without what a restored backup had.';

/** Matches a `wal` directory outside `member`, as after a backup of `member` was restored one level too high. */
const MISPLACED_WAL_PATTERN = /^(.*)(?<!\/member)\/wal$/;

const MEMBER_WAL_PATTERN = /^(.*)\/member\/wal$/;

/** Predicts whether an etcd member would start on its files, and suggests repair steps if not. */
export async function diagnoseEtcdStartup(log: CheckedLog, files: ServerFiles): Promise<StartupDiagnosis> {
  const memberFiles = log.isWhole ? await readMemberFiles(files) : undefined;
  const state = memberFiles?.state;
  const states = new Map<string, StateReport>(state === undefined ? [] : [[STATE_FILE, state]]);
  const failure =
    memberFiles && (findStartupFailure(memberFiles, log) ?? (state && (await findMisplacedFiles(files))));
  if (failure === undefined && log.ok) {
    if (memberFiles === undefined) return { states, advice: [] };
    return {
      states,
      advice: [
        ...(state === undefined ? [MISSING_DATABASE_WARNING] : []),
        ...(await suggestRecoverStrayFiles(files)),
      ],
    };
  }
  const args = await collectMemberArguments(log, files, state);
  const advice = {
    replace: suggestMemberReplacement(args, state),
    'add again': ['To bring it back, on one of the others:', ...suggestMemberRejoin(args, true)],
    none: [],
  }[failure?.remedy ?? 'replace'];
  return {
    states,
    failure: failure?.text,
    advice: [...(failure?.notes ?? []), ...advice],
    // The database of a removed member does not list that member, so do not offer to restore it.
    restorable: failure?.remedy === 'add again' ? undefined : buildRestorableState(args, state),
  };
}

/**
 * Returns advice for a member that has its database but no WAL. `files` is relative to the directory of the database.
 */
export async function suggestRecoveryWithoutWal(files: ServerFiles): Promise<readonly string[]> {
  const state = await readStateFile(files);
  return [
    'Do not start etcd: it would begin a new log, and could lose its next writes.',
    'With --initial-cluster-state=new in a running cluster, it would end: "has already been bootstrapped".',
    ...suggestMemberReplacement(await collectMemberArguments(undefined, files, state), state),
  ];
}

export async function findRestorableWithoutWal(files: ServerFiles): Promise<RestorableState | undefined> {
  const state = await readStateFile(files);
  return buildRestorableState(await collectMemberArguments(undefined, files, state), state);
}

function suggestMemberReplacement(args: MemberArguments, state: EtcdState | undefined): readonly string[] {
  const [restoreHeading = '', ...commands] = suggestStateRestore(args, state);
  if (!args.hasOthers) return [`It is the only member, so ${restoreHeading}`, ...commands];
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
  const path = quoteShellArg(directory);
  return {
    text: `With ${path} as its data directory, etcd would start empty: it looks for wal and snap in ${path}/member.`,
    notes: [
      'To move them, with etcd stopped:',
      ...suggestMoveIntoMember(path, await files.list('..')),
      'If this is only a copy of `member`, it is whole.',
    ],
    remedy: 'none',
  };
}

/**
 * Returns advice if stray `wal` and `snap` directories sit next to `member`. etcd ignored them when it created the
 * member.
 */
async function suggestRecoverStrayFiles(files: ServerFiles): Promise<readonly string[]> {
  const directory = MEMBER_WAL_PATTERN.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined || !(await files.list('../../snap')).includes('db')) return [];
  const path = quoteShellArg(directory);
  return [
    `etcd does not use ${path}/wal and ${path}/snap. If they have the data that you miss, with etcd stopped:`,
    ...suggestMoveIntoMember(path, await files.list('../..')),
  ];
}

function suggestMoveIntoMember(path: string, takenNames: readonly string[]): readonly string[] {
  return [
    ...(takenNames.includes('member')
      ? [`  mv ${path}/member ${path}/${findUnusedName('member.old', takenNames)}`]
      : []),
    `  mkdir -m 700 ${path}/member && mv ${path}/wal ${path}/snap ${path}/member/`,
    `  chown -R --reference=${path} ${path}/member`,
  ];
}
