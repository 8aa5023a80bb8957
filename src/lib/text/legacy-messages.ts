/**
 * Recognizes messages by their wording when they come without an error code: the store's responses, and the lines
 * that a node logs. No other code may depend on the wording of a message.
 */

/**
 * Prefixes of the key-value store's error messages that have been reworded since data format 1. Sessions store
 * responses as part of the state, so replaying an old entry must produce the old wording.
 */
const FORMAT_1_MESSAGES: readonly (readonly [current: string, format1: string])[] = [
  ['the command begins with { but is not valid JSON', 'the command begins like JSON but is none'],
  [
    'list takes an optional text "prefix", positive integer "limit" and text "after"',
    'list takes a text "prefix", a positive integer "limit" and a text "after", each if wanted',
  ],
  ['a key must have 1 to ', 'a key has 1 to '],
];

/** Returns an error message of the key-value store as data format 1 worded it. */
export function toFormat1Message(message: string): string {
  const [currentStart, format1Start] = FORMAT_1_MESSAGES.find(([start]) => message.startsWith(start)) ?? ['', ''];
  return format1Start + message.slice(currentStart.length);
}

/** Parses why a node was asked to stop, from its last lines of output. Undefined if it did not shut down cleanly. */
export function parseStopReason(output: readonly string[]): string | undefined {
  if (!output.at(-1)?.endsWith(' has stopped')) return undefined;
  return output.findLast((text) => text.includes(' stopping: '))?.split(' stopping: ')[1];
}

/** Parses why a node refused its own replay, from any of its runs in `output`. Undefined if it never did. */
export function parseReplayRefusal(output: readonly string[]): string | undefined {
  return output.map((line) => /^Error: (A replay of entries [^.]+\.)/.exec(line)?.[1]).find(Boolean);
}
