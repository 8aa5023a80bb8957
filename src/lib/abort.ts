// Many calls may share a long-lived signal. They share one listener, because Node searches all of a signal's listeners
// whenever one is added.

import { createUsageError } from './errors.ts';

const subscriptions = new WeakMap<
  AbortSignal,
  { readonly callbacks: Set<() => void>; readonly listener: () => void }
>();

/**
 * Calls `callback`, which must not throw, when `signal` aborts, but not if it has already aborted. Returns a function
 * that unsubscribes. All callbacks of a signal share one listener, which is removed with the last of them.
 */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (!signal) return () => {};
  if (typeof signal.addEventListener !== 'function')
    throw createUsageError('signal must be an AbortSignal, such as controller.signal or AbortSignal.timeout(ms).');
  const { callbacks, listener } = subscriptions.get(signal) ?? createSubscription(signal);
  if (callbacks.size === 0) signal.addEventListener('abort', listener);
  callbacks.add(callback);
  return () => {
    if (callbacks.delete(callback) && callbacks.size === 0) signal.removeEventListener('abort', listener);
  };
}

function createSubscription(signal: AbortSignal) {
  const callbacks = new Set<() => void>();
  const listener = (): void => {
    for (const callback of callbacks) callback();
  };
  subscriptions.set(signal, { callbacks, listener });
  return { callbacks, listener };
}

/** Aborts `controller` as soon as one of `signals` is aborted, with its reason. Returns a function that unlinks them. */
export function linkSignals(controller: AbortController, ...signals: (AbortSignal | undefined)[]): () => void {
  const unsubscribes = signals.map((signal) => {
    if (signal?.aborted === true) controller.abort(signal.reason);
    return onAbort(signal, () => controller.abort(signal?.reason));
  });
  return () => {
    for (const unsubscribe of unsubscribes) unsubscribe();
  };
}

/**
 * Makes `return` and `throw` abort the signal of a generator first. They queue behind a pending `next`, which may wait
 * forever, and streams call them at just such a time.
 */
export function makeInterruptible<T>(start: (ended: AbortSignal) => AsyncGenerator<T, void>): AsyncGenerator<T, void> {
  const ended = new AbortController();
  const generator = start(ended.signal);
  const endBefore =
    <Value, Result>(method: (value: Value) => Result) =>
    (value: Value) => {
      ended.abort();
      return method.call(generator, value);
    };
  return Object.assign(generator, { return: endBefore(generator.return), throw: endBefore(generator.throw) });
}
