import type { CheckedLog, Conclusion, RestorableState, ServerFiles, StateReport } from '../log-format.ts';
import { type Names, namesOf, rejoin, restorableState, restore } from './advice.ts';
import { failureOf } from './failure.ts';
import { readMemberFiles, readStateFile, STATE_FILE } from './member-files.ts';
import { besideMember, misplaced } from './misplaced.ts';
import type { EtcdState } from './replay/state.ts';

const WITHOUT_STATE =
  'member/snap/db is missing or empty. etcd would make it again from its log, without what a restored backup had.';

/** Whether an etcd member would start on its files, and what its operators do if not. */
export async function conclude(log: CheckedLog, files: ServerFiles): Promise<Conclusion> {
  const found = log.isWhole ? await readMemberFiles(files) : undefined;
  const state = found?.state;
  const states = new Map<string, StateReport>(state === undefined ? [] : [[STATE_FILE, state]]);
  const failure = found && (failureOf(found, log) ?? (state && (await misplaced(files))));
  if (failure === undefined && log.ok) {
    if (found === undefined) return { states, advice: [] };
    return {
      states,
      advice: [...(state === undefined ? [WITHOUT_STATE] : []), ...(await besideMember(files))],
    };
  }
  const names = await namesOf(log, files, state);
  const advice = {
    replace: replace(names, state),
    'add again': ['To bring it back, on one of the others:', ...rejoin(names, true)],
    none: [],
  }[failure?.remedy ?? 'replace'];
  return {
    states,
    failure: failure?.text,
    advice: [...(failure?.notes ?? []), ...advice],
    // A member that was removed is not among those of its own state.
    restorable: failure?.remedy === 'add again' ? undefined : restorableState(names, state),
  };
}

/** What to do with a member that has its state, but no log. The files are those around the state. */
export async function adviseWithoutLog(files: ServerFiles): Promise<readonly string[]> {
  const state = await readStateFile(files);
  return [
    'Do not start etcd: it would begin a new log, and could lose its next writes.',
    'With --initial-cluster-state=new in a running cluster, it would end: "has already been bootstrapped".',
    ...replace(await namesOf(undefined, files, state), state),
  ];
}

export async function restorableWithoutLog(files: ServerFiles): Promise<RestorableState | undefined> {
  const state = await readStateFile(files);
  return restorableState(await namesOf(undefined, files, state), state);
}

function replace(names: Names, state: EtcdState | undefined): readonly string[] {
  const [restoring = '', ...commands] = restore(names, state);
  if (!names.hasOthers) return [`It is the only member, so ${restoring}`, ...commands];
  return [
    'If most of the other members run, they have all data. Replace this one. On one of them:',
    ...rejoin(names),
    `If most of them are lost, ${restoring}`,
    ...commands,
  ];
}
