/**
 * Recognizes messages by their wording when they come without an error code: responses from releases up to 0.2.0, and
 * the lines that a node logs. No other code may depend on the wording of a message.
 * test/lib/text/legacy-messages.integration.test.ts checks each matcher against the real sentence.
 */
import type { Denial } from '../denial.ts';

/** Matches the UTC date in a rejection message: the day a certificate expired, or the minute it becomes valid. */
const CERTIFICATE_DATE_PATTERN = /(expired on|not valid before) (\d{4}-\d\d-\d\d)(?: (\d\d:\d\d))?/;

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

/** Parses why TLS rejected a connection or a request, for an error response that lacks the structured `denial` field. */
export function parseLegacyDenial(message: string): Denial | undefined {
  if (message.includes('does not use TLS')) return { cause: 'server-without-tls' };
  if (message.includes('requires TLS')) return { cause: 'client-without-tls' };
  if (message.includes('is not from an authority')) return { cause: 'client-untrusted' };
  if (message.includes('is from an authority')) return { cause: 'server-untrusted' };
  const [, verb, day, time = '00:00'] = CERTIFICATE_DATE_PATTERN.exec(message) ?? [];
  const limitMs = new Date(`${day}T${time}Z`).getTime();
  if (Number.isNaN(limitMs)) return undefined;
  return { cause: verb === 'expired on' ? 'client-expired' : 'client-not-yet-valid', limitMs };
}

/** Whether an error message says that the key-value store does not know an operation, as an older release would. */
export function isUnknownOperationMessage(message: string): boolean {
  return message.includes('expected "put KEY VALUE"');
}

/** Whether a node's error suggests a repair or a rejoin, which means that the node's data is damaged or gone. */
export function hasRepairSuggestion(suggestions: readonly string[]): boolean {
  return suggestions.some((text) => /\braft (log repair|node rejoin)\b/.test(text));
}

/** Parses why a node was asked to stop, from its last lines of output. Undefined if it did not shut down cleanly. */
export function parseStopReason(output: readonly string[]): string | undefined {
  if (!output.at(-1)?.endsWith(' has stopped')) return undefined;
  return output.findLast((text) => text.includes(' stopping: '))?.split(' stopping: ')[1];
}
