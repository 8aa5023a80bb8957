import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  hasRepairSuggestion,
  isUnknownOperationMessage,
  parseLegacyDenial,
  parseStopReason,
} from '../../../src/lib/text/legacy-messages.ts';
import { suggest } from '../../../src/lib/text/suggestion.ts';
import { requireReleaseHistory } from '../../support/old-release.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** The commits of releases 0.1.0 and 0.2.0. */
const BOTH = ['d840308', 'a1928df4'];
const SECOND = ['a1928df4'];

interface Sentence {
  /** The text as it is in the source, with `<…>` around each value that a template inserts. */
  readonly text: string;
  readonly commits: readonly string[];
  readonly match: (message: string) => unknown;
  readonly expected: unknown;
}

function buildDenial(text: string, commits: readonly string[], cause: string, limitMs?: number): Sentence {
  return { text, commits, match: parseLegacyDenial, expected: { cause, limitMs } };
}

const DENIALS: readonly Sentence[] = [
  buildDenial('it does not use TLS: use http://', BOTH, 'server-without-tls'),
  buildDenial('its certificate is from an authority that is not trusted here', BOTH, 'server-untrusted'),
  buildDenial('This node requires TLS: use https://.', BOTH, 'client-without-tls'),
  buildDenial('The token is not from an authority that this node trusts', SECOND, 'client-untrusted'),
  buildDenial('<The certificate of ann> is not from an authority that this node trusts', SECOND, 'client-untrusted'),
  buildDenial(
    '<The certificate of ann> expired on <2036-12-21>, by the clock of the node (<2037-01-01>)',
    SECOND,
    'client-expired',
    Date.UTC(2036, 11, 21),
  ),
  buildDenial(
    '<The certificate of ann> is not valid before <2026-12-24 12:01 UTC>',
    SECOND,
    'client-not-yet-valid',
    Date.UTC(2026, 11, 24, 12, 1),
  ),
];

/** Sentences that have no code in this release either, so it must keep their wording. */
const UNCODED: readonly Sentence[] = [
  {
    text: 'expected "put KEY VALUE", "get KEY", "delete KEY", or JSON such as {"op":"put","key":"k","value":"v"} ',
    match: isUnknownOperationMessage,
    expected: true,
  },
  ...[
    'raft log repair <node1>   # shows what can be done',
    'raft node rejoin --data-dir <node1>   # copies the log from the other nodes',
    'Or copy everything from the other nodes: raft node rejoin --data-dir <node1>',
  ].map((text) => ({ text, match: (line: string) => hasRepairSuggestion([line]), expected: true })),
  {
    text: 'stopping: <SIGTERM>',
    match: (line: string) => parseStopReason([`12:00 info ${line}`, '12:00 info node1 has stopped']),
    expected: 'SIGTERM',
  },
  {
    text: '<node1> has stopped',
    match: (line: string) => parseStopReason(['12:00 info stopping: SIGINT', `12:00 info ${line}`]),
    expected: 'SIGINT',
  },
].map((sentence) => ({ ...sentence, commits: BOTH }));

/** Whether `source` contains `text` as a complete string or template. */
function hasLiteral(source: string, text: string): boolean {
  const pattern = text.replaceAll(/[.*+?^$(){}|[\]\\]/g, '\\$&').replaceAll(/<.*?>/g, '\\$\\{[^}]+\\}');
  return new RegExp(`['\`]${pattern}['\`]`).test(source);
}

/** Returns the lines of a commit's source that contain the longest fixed part of `text`. */
function grepRelease(commit: string, text: string): string {
  const [longest = ''] = text.split(/<.*?>/).sort((a, b) => b.length - a.length);
  return execFileSync('git', ['grep', '-hF', '-e', longest, commit, '--', 'src'], {
    cwd: ROOT,
    encoding: 'utf8',
  });
}

describe.each([...DENIALS, ...UNCODED])('$text', ({ text, commits, match, expected }) => {
  it('is recognized', () => {
    expect(match(text.replaceAll(/[<>]/g, ''))).toEqual(expected);
  });

  it('is what the releases sent', (context) => {
    requireReleaseHistory(context);
    expect(commits.filter((commit) => !hasLiteral(grepRelease(commit, text), text))).toEqual([]);
  });
});

it('this release keeps the wording of the sentences that have no code', () => {
  const source = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => readFileSync(join(ROOT, 'src', path), 'utf8'))
    .join('\n');
  const suggested = [
    suggest('log repair', ['node1'], 'shows what can be done'),
    suggest('node rejoin', [{ 'data-dir': 'node1' }]),
  ];
  // Commands are not literals in the source.
  expect(suggested.filter((text) => !hasRepairSuggestion([text]))).toEqual([]);
  expect(UNCODED.filter(({ text }) => !hasRepairSuggestion([text]) && !hasLiteral(source, text))).toEqual([]);
});

it('other messages are not recognized', () => {
  expect(parseLegacyDenial('ann has the role read, and POST /raft/command needs the role write.')).toBeUndefined();
  expect(parseLegacyDenial('its certificate has expired')).toBeUndefined();
  expect(isUnknownOperationMessage('the key is too long')).toBe(false);
  expect(hasRepairSuggestion(['df -h', 'raft log verify node1'])).toBe(false);
  expect(parseStopReason(['12:00 info stopping: SIGTERM'])).toBeUndefined();
});
