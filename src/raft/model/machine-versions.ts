// The versions of a defined machine that a node has. Each hello carries them, so it lists only what they change.

export interface MachineCode {
  /** The names of the commands in the oldest version; absent for a machine that is not from `defineMachine`. */
  readonly commands?: readonly string[] | undefined;
  /** Absent if there is only version 1. `changes` has the commands that each later version adds or removes. */
  readonly versions?: { readonly oldest: number; readonly changes: readonly (readonly string[])[] } | undefined;
}

/** A version of a defined machine, with the names of its commands. */
export interface MachineVersion {
  readonly version: number;
  readonly commands: readonly string[];
}

/** `versions` are consecutive, oldest first. */
export function buildMachineCode(versions: readonly MachineVersion[]): MachineCode {
  const { version: oldest = 1, commands } = versions[0] ?? {};
  const changes = versions.slice(1).map((next, i) => toggleNames(versions[i]?.commands ?? [], next.commands));
  return { commands, ...(oldest + changes.length > 1 && { versions: { oldest, changes } }) };
}

/** How a node's status shows its `MachineCode`. */
export interface MachineCodeStatus {
  /** For a defined machine: the names of the commands that this node supports. Nodes can differ during an upgrade. */
  readonly commands?: readonly string[];
  /** The versions of that machine that this node has, oldest first. Absent if there is only version 1. */
  readonly machineVersions?: readonly MachineVersion[];
}

export function toCodeStatus(code: MachineCode): MachineCodeStatus {
  if (code.versions === undefined) return code.commands === undefined ? {} : { commands: code.commands };
  const machineVersions: MachineVersion[] = [];
  for (let version = code.versions.oldest; version <= getNewestVersion(code); version++)
    machineVersions.push({ version, commands: findCommands(code, version) ?? [] });
  return { commands: [...new Set(machineVersions.flatMap(({ commands }) => commands))], machineVersions };
}

export function toMachineCode({ commands, machineVersions }: MachineCodeStatus): MachineCode {
  return machineVersions === undefined ? { commands } : buildMachineCode(machineVersions);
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

export function hasCommands(code: MachineCode, version: number, names: readonly string[]): boolean {
  const commands = findCommands(code, version);
  return names.every((name) => commands?.includes(name));
}

function toggleNames(names: readonly string[], toggled: readonly string[]): readonly string[] {
  return [...names.filter((name) => !toggled.includes(name)), ...toggled.filter((name) => !names.includes(name))];
}

/** A version of a defined machine, and the names of some of its commands. */
export interface VersionedCommands {
  readonly version: number;
  readonly names: readonly string[];
}
