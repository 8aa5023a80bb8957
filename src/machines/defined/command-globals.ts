// Replaces clocks and random numbers in the trial of a command. A real run never sees these replacements.

export function withFirstRandom<Result>(value: number, run: () => Result): Result {
  const [realRandom, draws] = [Math.random, [value]];
  const undo = replaceProperty(Math, 'random', { value: () => draws.pop() ?? realRandom() });
  try {
    return run();
  } finally {
    undo();
    // A library may have kept the function.
    draws.pop();
  }
}

/** Makes `clockMs` the default time of `Date` and `Intl`. */
export function withOtherClock<Result>(clockMs: number, run: () => Result): Result {
  // Some clocks cannot be replaced, such as a subclass of `Date`, or a `Date.now` that was kept. So let them tick.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
  const otherDate = new Proxy(Date, {
    apply: (target) => new target(clockMs).toString(),
    construct: (target, args, newTarget) => Reflect.construct(target, args.length > 0 ? args : [clockMs], newTarget),
  });
  const formats = Intl.DateTimeFormat.prototype;
  const { format, formatToParts } = Object.getOwnPropertyDescriptors(formats);
  const undoSteps = [
    replaceProperty(globalThis, 'Date', { value: otherDate }),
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
export function replaceProperty(owner: object, key: string, replacement: PropertyDescriptor): () => void {
  const original = Object.getOwnPropertyDescriptor(owner, key);
  Reflect.defineProperty(owner, key, { ...replacement, configurable: true });
  return () => (original ? Reflect.defineProperty(owner, key, original) : Reflect.deleteProperty(owner, key));
}
