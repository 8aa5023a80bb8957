// The versions of a defined machine that a node has. Each hello carries them, so it lists only what they change.

export interface MachineCode {
  /** The names of the commands in the oldest version; absent for a machine that is not from `defineMachine`. */
  readonly commands?: readonly string[] | undefined;
  /** Absent if there is only version 1. `changes` has the commands that each later version adds or removes. */
  readonly versions?: { readonly oldest: number; readonly changes: readonly (readonly string[])[] } | undefined;
}

/** `nameLists` has the commands of each version, from `oldest` on. */
export function buildMachineCode(oldest: number, nameLists: readonly (readonly string[])[]): MachineCode {
  const changes = nameLists.slice(1).map((names, i) => toggleNames(nameLists[i] ?? [], names));
  return { commands: nameLists[0], ...(oldest + changes.length > 1 && { versions: { oldest, changes } }) };
}

export function getNewestVersion({ versions }: MachineCode): number {
  return versions === undefined ? 1 : versions.oldest + versions.changes.length;
}

/** Returns the names of a version's commands; undefined if the code lacks that version. */
export function findCommands(code: MachineCode, version: number): readonly string[] | undefined {
  const { oldest, changes } = code.versions ?? { oldest: 1, changes: [] };
  if (version < oldest || version > getNewestVersion(code)) return undefined;
  return changes.slice(0, version - oldest).reduce(toggleNames, code.commands ?? []);
}

function toggleNames(names: readonly string[], toggled: readonly string[]): readonly string[] {
  return [...names.filter((name) => !toggled.includes(name)), ...toggled.filter((name) => !names.includes(name))];
}
