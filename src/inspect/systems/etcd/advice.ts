import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { ForeignMember } from '../foreign-entry.ts';
import { freeName } from '../free-name.ts';
import {
  type CheckedLog,
  factIn,
  type RestorableState,
  type ServerFiles,
  type StateReport,
} from '../log-format.ts';
import type { EtcdState } from './replay/state.ts';

/** The directories of the log and of the state, from the data directory. */
const IN_DATA_DIRECTORY = /(^|\/)member\/(wal|snap)\/?$/;

const UNKNOWN: Required<Pick<ForeignMember, 'name' | 'peerUrls'>> = {
  name: 'NAME',
  peerUrls: ['http://HOST:2380'],
};

/** What etcd's commands need to know of a member, quoted for a shell. */
export interface Names {
  /** Only the log has it. */
  readonly id: string | undefined;
  readonly name: string;
  readonly peerUrls: string;
  /** All members, as in --initial-cluster. */
  readonly cluster: string;
  readonly hasOthers: boolean;
  readonly dataDirectory: string;
  /** Names in it that are free: for the files of the member, and for a restored state. */
  readonly old: string;
  readonly restored: string;
}

/** Without a log, the files are those around the state. */
export async function namesOf(
  log: CheckedLog | undefined,
  files: ServerFiles,
  state: EtcdState | undefined,
): Promise<Names> {
  const id = log && factIn(log.facts, 'member');
  const inState = state?.members ?? [];
  const inLog = (await log?.members()) ?? new Map<string, ForeignMember>();
  const members =
    inState.length > 0 ? inState : [...inLog.values()].filter(({ isRemoved }) => isRemoved !== true);
  const only = members.length === 1 ? members[0] : undefined;
  const known = id === undefined ? only : (inState.find((member) => member.id === id) ?? inLog.get(id));
  const own = { id: '', ...UNKNOWN, ...known };
  const isInPlace = IN_DATA_DIRECTORY.test(files.directory);
  const taken = isInPlace ? await files.list('../..') : [];
  return {
    id,
    name: quoteShellArg(own.name),
    peerUrls: quoteShellArg(own.peerUrls.join(',')),
    cluster: quoteShellArg((members.length === 0 ? [own] : members).map(placeOf).join(',')),
    hasOthers: members.length !== 1,
    dataDirectory: isInPlace
      ? quoteShellArg(files.directory.replace(IN_DATA_DIRECTORY, '') || '.')
      : 'DATA-DIRECTORY',
    old: freeName('member.old', taken),
    restored: freeName('new', taken),
  };
}

function placeOf(member: ForeignMember): string {
  const { name, peerUrls } = { ...UNKNOWN, ...member };
  return peerUrls.map((url) => `${name}=${url}`).join(',');
}

/** How a member begins anew with the data of the others. */
export function rejoin(
  { id = 'ID   # see `etcdctl member list`', name, peerUrls, dataDirectory, old }: Names,
  isRemoved = false,
): readonly string[] {
  return [
    ...(isRemoved ? [] : [`  etcdctl member remove ${id}`]),
    `  etcdctl member add ${name} --peer-urls=${peerUrls}`,
    'Then here, with etcd stopped:',
    `  mv ${dataDirectory}/member ${dataDirectory}/${old}`,
    '  # Start etcd with --initial-cluster-state=existing and the --initial-cluster that `member add` printed.',
  ];
}

/** How a new cluster begins with a state. */
export function restore(names: Names, state: EtcdState | undefined): readonly string[] {
  const { name, peerUrls, cluster, hasOthers, dataDirectory, old, restored } = names;
  const isGood = state?.ok === true;
  const best = hasOthers ? 'that of the member with the highest consistent index' : 'this one is whole';
  const file = isGood ? `${dataDirectory}/member/snap/db --skip-hash-check` : 'BACKUP';
  return [
    isGood
      ? `restore a state (${best}):`
      : `restore the last backup${hasOthers ? ', or member/snap/db of another member with --skip-hash-check' : ''}:`,
    `  etcdutl snapshot restore ${file} --data-dir ${dataDirectory}/${restored} \\`,
    `    --name ${name} --initial-advertise-peer-urls ${peerUrls} --initial-cluster ${cluster}`,
    `  mv ${dataDirectory}/member ${dataDirectory}/${old} && mv ${dataDirectory}/${restored}/member ${dataDirectory}/`,
    `  rmdir ${dataDirectory}/${restored}`,
    `  chown -R --reference=${dataDirectory} ${dataDirectory}/member`,
    ...(hasOthers ? ['  # The same on each member, from the same file, with its own name and URL.'] : []),
  ];
}

/** A whole state, with the commands that restore it; undefined if it is damaged or does not say what it has. */
export function restorableState(names: Names, state: EtcdState | undefined): RestorableState | undefined {
  if (state?.ok !== true || state.consistentIndex === 0) return undefined;
  const [, ...commands] = restore(names, state);
  return { through: BigInt(state.consistentIndex), commands: commands.map((line) => line.slice(2)) };
}

/** How to restore a whole file, if it has no hash. `path` is quoted for a shell. */
export function restoreWithoutHash(path: string, { facts }: StateReport): readonly string[] {
  if (factIn(facts, 'hash') !== undefined) return [];
  return [
    'It has no SHA-256 at its end. A copy of member/snap/db never has one, but a backup does: then its end is missing.',
    'To restore it:',
    `  etcdutl snapshot restore ${path} --skip-hash-check`,
  ];
}

/** What to do with a damaged backup. `path` is quoted for a shell. */
export function restoreAnother(path: string): readonly string[] {
  return [
    'Save a new backup if the cluster runs: etcdctl snapshot save FILE',
    'If not, restore another backup, or member/snap/db of a member. `raft log verify FILE` checks both.',
    'If there is none, and only the hash of this one is wrong, restore it with its wrong bytes:',
    `  etcdutl snapshot restore ${path} --skip-hash-check`,
  ];
}
