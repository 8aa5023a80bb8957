// Carries warnings and notes about a cluster's files to the running command. Commands read them in many places, and
// often several times, so the reader reports here instead of relying on each caller.

type Kind = 'warning' | 'note';

let print: ((message: string, kind: Kind) => void) | undefined;
const printed = new Set<string>();

/** From now on, `listener` gets each distinct message once. */
export function setFileWarningListener(listener: typeof print): void {
  print = listener;
  printed.clear();
}

export function warnOfClusterFile(message: string): void {
  printOnce(message, 'warning');
}

export function noteOfClusterFile(message: string): void {
  printOnce(message, 'note');
}

function printOnce(message: string, kind: Kind): void {
  if (!printed.has(message)) print?.(message, kind);
  printed.add(message);
}

/** Delays warnings until the result is disposed, because a full-screen view would paint over them. */
export function holdFileWarnings(): Disposable {
  const listener = print;
  const held: [message: string, kind: Kind][] = [];
  print = (...call) => held.push(call);
  return {
    [Symbol.dispose]() {
      print = listener;
      for (const call of held) print?.(...call);
    },
  };
}
