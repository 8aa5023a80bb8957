import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { performance as nodePerformance } from 'node:perf_hooks';
import { COMMAND_NOW, findTemporal, readCommandClock } from '../../machines/defined/command-clock.ts';

/** A use of the clock or of random numbers. */
export interface ForbiddenCall {
  /** Such as `Date.now()`. */
  readonly name: string;
  /** The stack, from the caller on. */
  readonly stack: string;
}

/** Changes every field of a date. It goes back, because a logger that is sent ahead could delete its files as old. */
const CLOCK_SHIFT_MS = -(((400 * 24 + 1) * 60 + 1) * 60 + 1) * 1_000 - 1;

const TEMPORAL_CLOCKS = Object.keys(COMMAND_NOW).filter((key) => key !== 'timeZoneId');

/** Looks the objects up each time, because fake timers replace them. */
function listForbiddenMethods(): readonly (readonly [ownerName: string, owner: object, keys: readonly string[]])[] {
  const temporalNow = findTemporal()?.Now ?? COMMAND_NOW;
  return [
    ['Temporal.Now', temporalNow, temporalNow === COMMAND_NOW ? [] : TEMPORAL_CLOCKS],
    ['Math', Math, ['random']],
    ['performance', performance, ['now']],
    ['performance', nodePerformance, ['now']],
    ['process.hrtime', process.hrtime, ['bigint']],
    ['process', process, ['hrtime', 'uptime']],
    ['crypto', crypto, ['randomBytes', 'randomFillSync', 'randomInt', 'randomUUID']],
    ['crypto', crypto.webcrypto, ['getRandomValues', 'randomUUID']],
  ];
}

/**
 * Reports each use of the clock or of random numbers until the returned function is called. The calls still succeed:
 * a handler could catch an exception. `includesImports` extends this to `import { randomInt } from 'node:crypto'`.
 */
export function trapGlobals(report: (call: ForbiddenCall) => void, includesImports: boolean): () => void {
  const reportCall = (name: string, trap: (...args: never) => unknown) => {
    const trace = new Error();
    Error.captureStackTrace(trace, trap);
    report({ name, stack: String(trace.stack) });
  };
  const createTrap = (name: string) =>
    function trap(target: () => unknown, receiver: unknown, args: unknown[]): unknown {
      reportCall(name, trap);
      return Reflect.apply(target, receiver, args);
    };
  const now = Date.now === readCommandClock ? Date.now : new Proxy(Date.now, { apply: createTrap('Date.now()') });
  // Leave the real `Date` alone: test runners use it to timestamp a handler's `console.log`.
  const trappedDate = new Proxy(Date, {
    get: (target, key) => (key === 'now' ? now : Reflect.get(target, key)),
    apply: createTrap('Date()'),
    construct: function trap(target, args, newTarget): object {
      if (args.length === 0) reportCall('new Date()', trap);
      return Reflect.construct(target, args, newTarget);
    },
  });
  const undoSteps = [replaceProperty(globalThis, 'Date', { value: trappedDate })];
  for (const [ownerName, owner, keys] of listForbiddenMethods()) {
    for (const key of keys) {
      const trapped = new Proxy(Reflect.get(owner, key), { apply: createTrap(`${ownerName}.${key}()`) });
      undoSteps.unshift(replaceProperty(owner, key, { value: trapped }));
    }
  }
  if (includesImports) syncBuiltinESMExports();
  return () => {
    for (const undo of undoSteps) undo();
    if (includesImports) syncBuiltinESMExports();
  };
}

/** Gives another time to the clocks that have no trap, so that a command that uses one gets another outcome. */
export function withOtherClock<Result>(run: () => Result): Result {
  // Some clocks cannot be replaced, such as a subclass of `Date`, or a `Date.now` that was kept. So let them tick.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
  const [formats, clockMs] = [Intl.DateTimeFormat.prototype, Date.now() + CLOCK_SHIFT_MS];
  const { format, formatToParts } = Object.getOwnPropertyDescriptors(formats);
  const undoSteps = [
    replaceProperty(formats, 'format', {
      get() {
        return (date = clockMs) => format.get?.call(this)(date);
      },
    }),
    replaceProperty(formats, 'formatToParts', {
      value(date = clockMs) {
        return formatToParts.value?.call(this, date);
      },
    }),
  ];
  try {
    return run();
  } finally {
    for (const undo of undoSteps) undo();
  }
}

/** Returns a function that undoes the change. A property that the runtime protects stays as it is. */
function replaceProperty(owner: object, key: string, replacement: PropertyDescriptor): () => void {
  const original = Object.getOwnPropertyDescriptor(owner, key);
  Reflect.defineProperty(owner, key, { ...replacement, configurable: true });
  return () => (original ? Reflect.defineProperty(owner, key, original) : Reflect.deleteProperty(owner, key));
}
