const LABELS = new Map([
  ['increment', 'incr'],
  ['deletePrefix', 'delete'],
  ['expireKeys', 'expire'],
]);

/** Shortens an operation of the key-value store to fit a column. It is also the first word of the entry's summary. */
export function formatOperation(op: string): string {
  return LABELS.get(op) ?? op;
}
