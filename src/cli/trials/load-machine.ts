// Loads and validates the user's state machine module for `raft simulate --machine`.

import { existsSync } from 'node:fs';
import { createUsageError, getErrorMessage, RaftError } from '../../lib/errors.ts';
import { INDEX_ZERO } from '../../raft/model/brands.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import { TRIAL_COMMAND_COUNT } from '../../testing/check/command-sampler.ts';
import type { UserMachineModule } from '../../testing/sim/user-machine.ts';
import { findExportedDefinition, importMachineFile } from '../flags/machine-flag.ts';

const EXPORTS_HINT =
  'Export default defineMachine({ … }), or createMachine() and command(random): see docs/internals/testing.md.';

export interface LoadedMachineModule {
  readonly file: string;
  /** Imports a fresh instance of the module, bypassing the module cache. */
  readonly load: () => Promise<UserMachineModule>;
  /** Whether the machine has `hash()` or `snapshot()`, so that states can be compared as well as responses. */
  readonly canCompareState: boolean;
}

/**
 * Imports the module and tries out its exports, so that a mistake in them is a usage error and not a failed
 * simulation. `createMachine()` returns either an object or just an `apply` function.
 */
export async function loadMachineModule(file: string): Promise<LoadedMachineModule> {
  if (!existsSync(file)) throw createUsageError(`${file} does not exist.`);
  let loadCount = 0;
  const importAnew = () => importMachineFile(file, `?${++loadCount}`);
  const exports = await importAnew();
  try {
    const module = await toUserModule(exports);
    for (const version of [module, ...(module.earlier ?? [])]) validateExports(version);
    const machine = module.createMachine();
    return {
      file,
      load: async () => toUserModule(await importAnew()),
      canCompareState: typeof machine !== 'function' && (machine.hash ?? machine.snapshot) !== undefined,
    };
  } catch (error) {
    if (error instanceof RaftError && error.code === 'usage') throw error;
    throw createUsageError(`Cannot simulate ${file}: ${getErrorMessage(error)}`, [EXPORTS_HINT]);
  }
}

async function toUserModule(exports: Readonly<Record<string, unknown>>): Promise<UserMachineModule> {
  const exported = findExportedDefinition(exports);
  if (exported === undefined) return Object(exports);
  return (await import('../../testing/sim/user-machine.ts')).toDefinedModule(exported);
}

function validateExports(module: UserMachineModule): void {
  for (const name of ['createMachine', 'command'] as const)
    if (typeof module[name] !== 'function') throw new Error(`${name} is missing.`);
  const machine = module.createMachine();
  if (typeof machine !== 'function' && typeof machine?.apply !== 'function')
    throw new Error('the result of createMachine() has no apply(). It must not be a promise.');
  if (typeof machine !== 'function' && machine === module.createMachine())
    throw new Error('createMachine() must return a new machine each time, because each node needs its own.');
  if (typeof machine !== 'function') validateSnapshotMethods(machine);
  const commands = Array.from({ length: TRIAL_COMMAND_COUNT }, () => module.command(Math.random));
  for (let i = 0; i < TRIAL_COMMAND_COUNT; i++) module.sampler?.drawQuery(Math.random);
  if (commands.some((command) => typeof command !== 'string' && !(command instanceof Uint8Array)))
    throw new Error('command() must return a string or bytes.');
}

function validateSnapshotMethods(machine: StateMachine): void {
  if (machine.snapshot === undefined && machine.restore === undefined) return;
  if (machine.snapshot === undefined || machine.restore === undefined)
    throw new Error('a machine needs both snapshot() and restore(). One alone is never used.');
  const snapshot = callWithErrorPrefix('snapshot() fails', machine.snapshot.bind(machine));
  const chunks = snapshot instanceof Uint8Array ? [snapshot] : Array.from(snapshot);
  if (snapshot instanceof Promise || !chunks.every((chunk) => chunk instanceof Uint8Array))
    throw new Error('snapshot() must return bytes, not text or a promise.');
  const restored: unknown = callWithErrorPrefix('restore() fails with the result of snapshot()', () =>
    machine.restore?.(Buffer.concat(chunks), INDEX_ZERO),
  );
  if (!(restored instanceof Promise)) return;
  // An unhandled rejection would crash the process before it has reported the mistake.
  restored.catch(() => {});
  throw new Error('restore() must not return a promise: a node awaits it, but the simulator cannot.');
}

function callWithErrorPrefix<T>(errorPrefix: string, call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw new Error(`${errorPrefix}: ${error}`);
  }
}
