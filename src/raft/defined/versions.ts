// A definition and the chain of its `previous` ones. Their version numbers are consecutive.

import { types } from 'node:util';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { describeMachine, WrongMachineError } from '../machine/machine-name.ts';
import { getVersion, listVersions, type UntypedDefinition } from './definition.ts';
import { StateBuilder } from './state-builder.ts';
import { generateTokens } from './state-tokens.ts';
import { hashValues } from './value-hash.ts';

/** Returns the definition of a version that a log or snapshot needs. */
export function requireVersion(newest: UntypedDefinition, version: number): UntypedDefinition {
  const definitions = listVersions(newest);
  const found = definitions.find((definition) => getVersion(definition) === version);
  if (found !== undefined) return found;
  throw new WrongMachineError(
    `The data needs version ${version} of ${describeMachine(newest.name)}, but this code has only version ${definitions.map(getVersion).join(', ')}.`,
    [
      version > getVersion(newest)
        ? `Use code that has version ${version}. A finished upgrade cannot be rolled back.`
        : `Use a definition whose "previous" leads back to version ${version}. A node whose newer snapshot is damaged or missing can instead copy the leader's: ${suggest('node rejoin', [{ help: true }])}`,
    ],
  );
}

/**
 * Copies a state through the snapshot encoding. Nodes in one process then share no objects, even if the user's code
 * returns a constant, and the state is the same as after restoring a snapshot.
 */
export function copyState(state: unknown): unknown {
  const builder = new StateBuilder();
  for (const token of generateTokens(state)) builder.add(token);
  return builder.finish();
}

/** Migrates a copy of a state of version `from`, through each version up to `target`. Errors: `machine-error`. */
export function migrateState(state: unknown, from: number, target: UntypedDefinition): unknown {
  let version = from + 1;
  try {
    let migrated = copyState(state);
    for (; version <= getVersion(target); version++) {
      const { migrate } = requireVersion(target, version);
      if (migrate === undefined) continue;
      const result = migrate(migrated);
      // `copyState` throws for a promise. If that promise later rejects, it must not crash the process.
      if (types.isPromise(result)) result.catch(() => {});
      if (typeof result !== 'object' || result === null) throw new Error('migrate must return the new state.');
      migrated = copyState(result);
    }
    return migrated;
  } catch (cause) {
    const message = `Could not migrate ${describeMachine(target.name)} to version ${version}: ${getErrorMessage(cause)}`;
    throw new RaftError('machine-error', message, { cause });
  }
}

/** Like `migrateState`, but fails unless two runs agree. Compares hashes, so that only one result is in memory. */
export function migrateStateTwice(state: unknown, from: number, target: UntypedDefinition): unknown {
  const firstHash = hashState(migrateState(state, from, target));
  const migrated = migrateState(state, from, target);
  if (hashState(migrated) === firstHash) return migrated;
  throw new RaftError(
    'machine-error',
    `Could not migrate ${describeMachine(target.name)} to version ${getVersion(target)}: two runs of migrate gave different states. Look for a random value, the clock, or a variable outside the state.`,
  );
}

function hashState(state: unknown): number {
  const steps = hashValues(state);
  let step = steps.next();
  while (!step.done) step = steps.next();
  return step.value;
}
