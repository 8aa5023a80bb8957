// The names of state machines. They keep one machine from joining the cluster of another, or from loading its data.

import { decodeUtf8 } from '../../lib/bytes.ts';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';

/** The built-in state machines, by the names that `--machine` accepts. The first is the default. */
export const MACHINE_NAMES = ['kv', 'echo'] as const;

/** The name in the status of a server from `createServer`, which may run any machine. Peers receive no name. */
export const UNNAMED_MACHINE = 'embedded';

/** The name of a plain `StateMachine` under `startNode`: it has no name of its own, but is not a built-in one. */
export const CUSTOM_MACHINE = 'custom';

const RESERVED_NAMES: readonly string[] = [...MACHINE_NAMES, UNNAMED_MACHINE, CUSTOM_MACHINE];

/** The first bytes of a snapshot's state: `["raft-kv",` or `["raft-machine",VERSION,"NAME",`. */
const SNAPSHOT_START = /^\["raft-(?:(kv)"|machine",\d+,"([\w-]+)")/;
const SNAPSHOT_START_BYTES = 128;

export function isBuiltInName(name: string): boolean {
  return MACHINE_NAMES.some((builtIn) => builtIn === name);
}

/** Whether `name` is that of a machine from `defineMachine`. */
export function isDefinedName(name: string): boolean {
  return !RESERVED_NAMES.includes(name);
}

/** Whether `name` is that of a defined or custom machine: one that is known not to be built in. */
export function isUserMachine(name: string): boolean {
  return name === CUSTOM_MACHINE || isDefinedName(name);
}

/** Whether nodes with these machines may be in one cluster. An unnamed machine matches all but defined machines. */
export function canMachinesMix(one: string, other: string): boolean {
  if (one === other) return true;
  return [one, other].includes(UNNAMED_MACHINE) && !isDefinedName(one) && !isDefinedName(other);
}

/**
 * Whether the machine `name` can have written a snapshot for which `getSnapshotMachineName` returns `owner`. A plain
 * `StateMachine` may have its own format or wrap the key-value store, so it matches all but defined machines.
 */
export function canOwnSnapshot(name: string, owner: string): boolean {
  if (isDefinedName(name) || isDefinedName(owner)) return name === owner;
  return !isBuiltInName(name) || (name === 'kv') === (owner === 'kv');
}

/** Reads the machine's name from the first bytes of its snapshot. Returns undefined if they contain no name. */
export function findSnapshotMachine(machineSnapshot: Uint8Array): string | undefined {
  const [, builtInName, definedName] =
    SNAPSHOT_START.exec(decodeUtf8(machineSnapshot.subarray(0, SNAPSHOT_START_BYTES))) ?? [];
  return builtInName ?? definedName;
}

/** Returns a noun phrase for messages, such as `the machine "queue"`. */
export function describeMachine(name: string): string {
  if (name === 'kv') return 'the key-value store ("kv")';
  return name === UNNAMED_MACHINE ? 'an unnamed machine' : `the machine "${name}"`;
}

/** Contrasts two machines for a message, such as `of the machine "queue", not of an unnamed machine`. */
export function describeMismatch(actual: string, expected: string, preposition?: 'of' | 'for'): string {
  const prefix = preposition === undefined ? '' : `${preposition} `;
  return `${prefix}${describeMachine(actual)}, not ${prefix}${describeMachine(expected)}`;
}

/** Returns the suggestions for starting a node with the machine `name`. */
export function suggestMachine(name: string): readonly string[] {
  if (isBuiltInName(name)) return [`Use --machine ${name}.`];
  return ['Start the node in the program that has this machine (startNode), or add --machine FILE.'];
}

/** A node's machine, or its version, does not match the stored data or another node. No data is damaged. */
export class WrongMachineError extends RaftError {
  constructor(message: string, suggestions: readonly string[] = [], code: RaftErrorCode = 'configuration') {
    super(code, message, { suggestions });
  }
}
