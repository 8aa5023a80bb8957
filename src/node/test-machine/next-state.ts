// Recognizes a reducer: a command that returns the next state, instead of changing the state in place.

import { isDeepStrictEqual } from 'node:util';
import { isObjectOrArray, isRecord } from '../../lib/json.ts';

/** Spreading an object copies a symbol too, which other code overlooks. */
const SPREAD_MARK = Symbol('state');

/** Whether the result is `{ ...state }` with a change. `runMarked` repeats the command on a state with that mark. */
export function spreadsState(result: unknown, state: unknown, runMarked: (mark: object) => unknown): boolean {
  if (!isRecord(result) || !isRecord(state) || isDeepStrictEqual({ ...state }, { ...result })) return false;
  // Correct code may answer with the state and further fields, such as defaults.
  const addsFirstKey = countItems(state) === 0 && countItems(result) === 1;
  return (addsFirstKey || hasSameKeys(result, state)) && SPREAD_MARK in Object(runMarked({ [SPREAD_MARK]: true }));
}

/** Whether the result of a command that has changed nothing looks like that of a reducer. */
export function resemblesNextState(result: unknown, state: unknown): boolean {
  // A collection that is no larger is more likely a selection, and one with a blank is an answer such as [false, null].
  if (Symbol.iterator in Object(state)) {
    const added = hasSameClass(result, state) ? [...Object(result).values()].slice(countItems(state)) : [];
    return added.length > 0 && added.every(Boolean);
  }
  if (!isRecord(result) || !isRecord(state)) return false;
  if (!hasSameKeys(result, state) || isDeepStrictEqual({ ...state }, { ...result })) return false;
  // A command that finds nothing to take may well return `{ jobs: [] }` or `{ credits: 0 }`.
  return Object.keys(state).some((key) => Boolean(result[key]) && !isExcerpt(result[key], state[key]));
}

function hasSameKeys(a: object, b: object): boolean {
  return isDeepStrictEqual(Object.keys(a).sort(), Object.keys(b).sort());
}

function isExcerpt(part: unknown, whole: unknown): boolean {
  return isObjectOrArray(whole) && (!hasSameClass(part, whole) || countItems(part) < Math.max(1, countItems(whole)));
}

function hasSameClass(a: unknown, b: unknown): boolean {
  return Object(a).constructor === Object(b).constructor;
}

function countItems(value: unknown): number {
  return (Symbol.iterator in Object(value) ? [...Object(value)] : Object.keys(Object(value))).length;
}
