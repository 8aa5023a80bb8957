// Carries warnings and notes about a cluster's files to the running command. Commands read them in many places, and
// often several times, so the reader reports here instead of relying on each caller.

let print: ((message: string) => void) | undefined;
const printed = new Set<string>();

/** From now on, `listener` gets each distinct message once. */
export function setFileWarningListener(listener: typeof print): void {
  print = listener;
  printed.clear();
}

export function warnOfClusterFile(message: string): void {
  noteOfClusterFile(`Warning: ${message}`);
}

export function noteOfClusterFile(message: string): void {
  if (!printed.has(message)) print?.(message);
  printed.add(message);
}

/** Delays warnings until the result is disposed, because a full-screen view would paint over them. */
export function holdFileWarnings(): Disposable {
  const listener = print;
  const held: string[] = [];
  print = (message) => held.push(message);
  return {
    [Symbol.dispose]() {
      print = listener;
      for (const message of held) print?.(message);
    },
  };
}
