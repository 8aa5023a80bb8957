import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import { freeName } from '../free-name.ts';
import { CONSUL } from './consul/operator-commands.ts';
import { NOMAD } from './nomad/operator-commands.ts';
import type { Commands } from './operator-commands.ts';
import type { Program } from './value-words.ts';
import { VAULT } from './vault/operator-commands.ts';

const COMMANDS: Readonly<Record<Program, Commands>> = { Consul: CONSUL, Nomad: NOMAD, Vault: VAULT };

/** A server, as far as its files show it. */
export interface ServerNames {
  readonly id: string | undefined;
  /** It is certain that its cluster has no other. */
  readonly isAlone: boolean;
  /** Quoted for a shell; undefined for a copy of a log. */
  readonly dataDirectory: string | undefined;
  /** What is in the data directory. */
  readonly filesThere: readonly string[];
  /** The state beside its log, if that is whole: `vault.db` or the newest snapshot, from the data directory. */
  readonly ownState: string | undefined;
}

/** How a server begins anew: with the data of the others, with its own state, or with a backup. */
export function replaceLines(program: Program, names: ServerNames): readonly string[] {
  const { state, idIs, removePeer, afterStart, restore, port } = COMMANDS[program];
  const { id, isAlone, dataDirectory: directory = 'DATA-DIRECTORY', ownState } = names;
  const away = [...awayLines(state, names).lines, `# Start ${program}.`];
  const own = ownState === undefined ? undefined : ownStateLines(program, { ...names, ownState });
  const how = own === undefined ? 'restore the last backup' : ownStateWords(program);
  if (isAlone)
    return [
      `It is the only server, so ${how}. With ${program} stopped:`,
      ...indented(own ?? [...away, ...restore('BACKUP')]),
    ];
  return [
    'If most of the other servers run, they have all data. Replace this one. On one of them:',
    `  ${removePeer(id === undefined ? 'ID' : quoteShellArg(id))}${id === undefined ? `   # ${idIs}` : ''}`,
    `Then here, with ${program} stopped:`,
    ...indented([...away, ...afterStart]),
    `If most of them are lost, but one is whole, let that one go on alone. On it, with ${program} stopped:`,
    `  ${peersLine(directory, port)}`,
    `  # Start ${program}. Then replace the others as above.`,
    ...(own === undefined
      ? ['If none is whole, begin a new cluster with the last backup:']
      : [
          `If none is whole, or this is the only one, ${how}. With ${program} stopped:`,
          ...indented(own),
          'If only a backup is left, begin a new cluster with that:',
        ]),
    ...indented(restore('BACKUP')),
  ];
}

/** What `ownStateLines` do. Entries after a snapshot are only in the log. */
export function ownStateWords(program: Program): string {
  return program === 'Vault'
    ? 'go on with vault.db, which has its data'
    : 'begin anew with its last snapshot, or with a backup if that is newer';
}

/** How a server goes on alone with the state beside its log. */
export function ownStateLines(
  program: Program,
  names: ServerNames & { readonly ownState: string },
): readonly string[] {
  const { state, fromState, restore, port } = COMMANDS[program];
  const { isAlone, dataDirectory: directory = 'DATA-DIRECTORY' } = names;
  if (fromState !== undefined) {
    const raft = `${directory}/raft`;
    const peers = [
      `mkdir ${raft} && chown --reference=${directory} ${raft}`,
      // The others are in the state, too, and it would wait for them.
      peersLine(directory, port),
    ];
    return [...awayLines(['raft'], names).lines, ...(isAlone ? [] : peers), ...fromState];
  }
  const { place, lines } = awayLines(state, names);
  const snapshot = `${place}/${names.ownState}`;
  const files = 'meta.json state.bin';
  return [
    ...lines,
    // Without -b1, tar adds zeros after the end, which the programs refuse.
    `(cd ${snapshot} && sha256sum ${files} > SHA256SUMS && tar -b1 -cf - ${files} SHA256SUMS | gzip > state.snap)`,
    `# Start ${program}, and wait until it is leader.`,
    ...restore(`${snapshot}/state.snap`),
  ];
}

/** Tells a server that it is the only one. */
function peersLine(directory: string, port: number): string {
  return `echo '[{"id":"ITS-ID","address":"ITS-ADDRESS:${port}"}]' > ${directory}/raft/peers.json`;
}

/** Moves files of the data directory to a new place in it. */
function awayLines(
  state: readonly string[],
  { dataDirectory: directory = 'DATA-DIRECTORY', filesThere }: ServerNames,
): { readonly place: string; readonly lines: readonly string[] } {
  const isThere = (name: string) => filesThere.includes(name);
  const files = (state.some(isThere) ? state.filter(isThere) : state)
    .map((name) => `${directory}/${name}`)
    .join(' ');
  const place = `${directory}/${freeName('damaged', filesThere)}`;
  return { place, lines: [`mkdir ${place} && mv ${files} ${place}/`] };
}

function indented(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}

/** How a whole backup is used. `path` is quoted for a shell. */
export function restoreFileLines(program: Program | undefined, path: string): readonly string[] {
  const programs = program === undefined ? Object.values(COMMANDS) : [COMMANDS[program]];
  return [
    'This gives a running cluster its state:',
    ...programs.map((each) => `  ${each.restoreFile(path)}`),
  ];
}
