// Copies and migrates the state of a defined machine. A large state takes seconds, so the work is done in steps of a
// few milliseconds. The state must not change between them.

import { types } from 'node:util';
import { decodeUtf8, encodeUtf8 } from '../../lib/bytes.ts';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { hashInteger, INITIAL_HASH } from '../../lib/hash.ts';
import { runSteps, type Steps } from '../../lib/steps.ts';
import { describeMachine } from '../../raft/model/machine-name.ts';
import { getVersion, listStateKeys, listVersions, type UntypedDefinition } from './definition.ts';
import { prepareLossCheck } from './lost-collections.ts';
import type { OnSparseArray } from './sparse-arrays.ts';
import { StateBuilder } from './state-builder.ts';
import { type Token, TokenReader } from './state-tokens.ts';
import { hashToken } from './value-hash.ts';

/** `JSON.parse` shares equal strings up to this length. */
const INTERNED_LENGTH_MAX = 10;
const LONG_STRING_TAG = 'string';

/** Returns the migrated state. Drop the old one first, so that the heap need not hold both. */
export type LoadMigrated = () => unknown;

/** A committed migration is never checked for lost data: its log must replay as it always did. */
export type MigrationMode = 'committed' | 'trial' | 'test';

/**
 * Copies a state through the snapshot encoding. Nodes in one process then share no objects, even if the user's code
 * returns a constant, and the state is the same as after restoring a snapshot.
 */
export function copyState(state: unknown, onSparse?: OnSparseArray): unknown {
  return runSteps(copyInSteps(state, onSparse));
}

/**
 * Migrates a copy of a state of version `from`, through each version up to `target`. A trial runs each `migrate` twice,
 * and fails unless the results agree. Errors: `machine-error`.
 */
export function* migrateState(
  state: unknown,
  { from, target, mode }: { from: number; target: UntypedDefinition; mode: MigrationMode },
  onSparse?: OnSparseArray,
): Steps<LoadMigrated> {
  const versions = listVersions(target).filter((each) => getVersion(each) > from && each.migrate !== undefined);
  const isTrial = mode === 'trial';
  let current = target;
  function* runMigrations(): Steps<unknown> {
    let result = state;
    for (current of versions) {
      // Two assignments, so that the result of one `migrate` is freed before the next one runs.
      result = yield* copyInSteps(result, onSparse);
      result = runMigrate(current, result, mode);
    }
    return result;
  }
  try {
    const requireKeys = mode === 'committed' ? undefined : prepareKeyCheck(state, from, target);
    if (versions.length === 0) {
      requireKeys?.(state);
      return yield* encodeInSteps(state, onSparse);
    }
    const hashes = { first: INITIAL_HASH, second: INITIAL_HASH };
    const addTo = (run: keyof typeof hashes) => (token: Token) => {
      hashes[run] = hashInteger(hashes[run], hashToken(token));
    };
    // Only a hash of the first result is kept, so that the two are never in memory together.
    if (isTrial) yield* visitTokens(yield* runMigrations(), onSparse, addTo('first'));
    const migrated = yield* copyInSteps(yield* runMigrations(), onSparse, isTrial ? addTo('second') : undefined);
    requireKeys?.(migrated);
    if (hashes.first === hashes.second) return createLoader(migrated);
    throw new Error(
      'two runs of migrate gave different states. Look for a random value, the clock, or a variable outside the state.',
    );
  } catch (cause) {
    const message = `Could not migrate ${describeMachine(target.name)} to version ${getVersion(current)}: ${getErrorMessage(cause)}`;
    throw new RaftError('machine-error', message, { cause });
  }
}

/** Returns a check that throws if a result lacks a key of `state()`. One that a command had deleted may stay away. */
function prepareKeyCheck(old: unknown, from: number, target: UntypedDefinition): (result: unknown) => void {
  const source = listVersions(target).find((each) => getVersion(each) === from) ?? target;
  const deleted = listStateKeys(source).filter((key) => !Object.hasOwn(Object(old), key));
  const required = listStateKeys(target).filter((key) => !deleted.includes(key));
  return (result) => {
    const missing = required.find((key) => !Object.hasOwn(Object(result), key));
    if (missing !== undefined)
      throw new Error(`the new state lacks the key ${JSON.stringify(missing)} of state(). Let migrate set it.`);
  };
}

/** A closure inside `migrateState` would keep the old state alive. */
function createLoader(migrated: unknown): LoadMigrated {
  return () => migrated;
}

function runMigrate(definition: UntypedDefinition, old: unknown, mode: MigrationMode): unknown {
  const checkLoss = mode === 'committed' ? undefined : prepareLossCheck(old, definition);
  const result = definition.migrate?.call(undefined, old);
  // A promise cannot be stored. If it later rejects, it must not crash the process.
  if (types.isPromise(result)) result.catch(() => {});
  if (typeof result !== 'object' || result === null) throw new Error('migrate must return the new state.');
  checkLoss?.(result);
  return result;
}

/**
 * Without a `migrate`, the state is still copied: that flattens its constants and getters, as on a member of an earlier
 * release. The copy waits outside the heap, except for long strings: parsing would duplicate those that are shared.
 */
function* encodeInSteps(state: unknown, onSparse?: OnSparseArray): Steps<LoadMigrated> {
  const batches: Uint8Array[] = [];
  const longStrings: string[] = [];
  let batch: Token[] = [];
  const endBatch = () => {
    batches.push(encodeUtf8(JSON.stringify(batch)));
    batch = [];
  };
  const add = (token: Token) => {
    const isLong = typeof token === 'string' && token.length > INTERNED_LENGTH_MAX;
    batch.push(isLong ? [LONG_STRING_TAG, longStrings.push(token) - 1] : token);
  };
  for (const _step of visitTokens(state, onSparse, add)) {
    endBatch();
    yield;
  }
  endBatch();
  return createBatchLoader(batches, longStrings);
}

function createBatchLoader(batches: readonly Uint8Array[], longStrings: readonly string[]): LoadMigrated {
  return () => {
    const builder = new StateBuilder();
    for (const batch of batches)
      for (const token of JSON.parse(decodeUtf8(batch)))
        builder.add(Array.isArray(token) && token[0] === LONG_STRING_TAG ? longStrings[token[1]] : token);
    return builder.finish();
  };
}

function* copyInSteps(state: unknown, onSparse?: OnSparseArray, onToken?: (token: Token) => void): Steps<unknown> {
  const builder = new StateBuilder();
  yield* visitTokens(state, onSparse, (token) => {
    builder.add(token);
    onToken?.(token);
  });
  return builder.finish();
}

function* visitTokens(state: unknown, onSparse: OnSparseArray | undefined, visit: (token: Token) => void): Steps<void> {
  const reader = new TokenReader(state, { onSparse });
  for (;;) {
    for (const token of reader.readStep()) visit(token);
    if (reader.isDone) return;
    yield;
  }
}
