// Suggested commands. In errors, in JSON and between nodes, a suggestion is one line: `Intro: command   # reason`.
// This file writes and reads that form.

import { quoteShellArg } from './quote.ts';

/** The commands, by how they find their cluster. Listed here so that startup need not read oclif's manifest. */
const COMMANDS = {
  /** With `--dir` or `--server`, and `--tls`. */
  online: [
    ...(['backup', 'bench', 'command', 'lock', 'query', 'status', 'top'] as const),
    ...(['node may-stop', 'snapshot save', 'upgrade finish'] as const),
    ...listTopic('config', ['add', 'get', 'promote', 'remove', 'set']),
    ...listTopic('kv', [
      'cas',
      'delete',
      'get',
      'import',
      'increment',
      'list',
      'put',
      'touch',
      'txn',
      'undo',
      'usage',
      'watch',
    ]),
    ...listTopic('leader', ['show', 'transfer']),
  ],
  /** With `--dir`. */
  local: [
    ...(['chaos', 'recover apply', 'recover plan'] as const),
    ...listTopic('cluster', ['add', 'down', 'heal', 'kill', 'logs', 'partition', 'pause', 'remove', 'restart']),
    ...listTopic('cluster', ['resume', 'start', 'status', 'stop', 'up']),
  ],
  /** With `--dir`, unless they are given paths. */
  node: [
    'node rejoin',
    ...listTopic('log', ['bisect', 'blame', 'diff', 'dump', 'export', 'inspect', 'repair', 'state', 'stats', 'verify']),
  ],
  /** With the directory of the certificate authority. */
  authority: ['tls issue', 'tls renew'],
  none: [
    ...(['backup list', 'backup verify', 'log salvage', 'log undelete', 'node run', 'simulate', 'tls'] as const),
    ...(['autocomplete', 'snapshot inspect', 'snapshot restore', 'tls init', 'tls show'] as const),
  ],
} as const;

type Scope = keyof typeof COMMANDS;
export type CommandName = (typeof COMMANDS)[Scope][number];

const SCOPES: ReadonlyMap<string, Scope> = new Map(
  Object.entries(COMMANDS).flatMap(([scope, names]) => names.map((name) => [name, scope as Scope])),
);

/** The first words of commands and their aliases. */
const TOPICS = new Set(['--help', 'member', ...Array.from(SCOPES.keys(), (name) => name.split(' ')[0])]);

/** Other programs whose commands can follow an intro. None of these names begins a clause of a sentence. */
const OTHER_PROGRAMS = new Set(
  'curl etcdctl etcdutl iconv journalctl kubeadm kubectl ls mv npx oc systemctl tail tar unzip'.split(' '),
);

const REASON_MARK = '   # ';
const SHELL_WORD = /(?:\\.|'[^']*'|"[^"]*"|[^ ])+/g;
/** An unquoted word with punctuation shows that a sentence only mentions a command. */
const PROSE_WORD = /^[^'"]*(\w\.|[);]\.?)$/;
/** An apostrophe in a word of the intro opens no quote. */
const QUOTED_OR_COLON = /\\.|(?<!\w)'[^']*'|"(?:\\.|[^"\\])*"|: /g;
const SHELL_OPERATORS = new Set(['&&', '||', '|', '<', '>']);

type Value = string | number | bigint;

/** Flags by name. One that is undefined or false is left out, and a list repeats its flag. */
export type SuggestedFlags = Readonly<Record<string, Value | boolean | undefined | readonly string[]>>;
export type SuggestedArgs = readonly (Value | SuggestedFlags)[];

export interface RaftCall {
  readonly command: string;
  readonly scope: Scope;
  /** Quoted for a shell. */
  readonly args: readonly string[];
}

export interface Suggestion {
  /** The sentence before the command, with its colon. */
  readonly intro: string | undefined;
  /** The command line: calls of raft, and the shell's words around them. */
  readonly parts: readonly (RaftCall | string)[];
  readonly reason: string | undefined;
}

/** Writes a suggestion. Pass values unquoted, and leave out the flags that select the user's cluster. */
export function suggest(command: CommandName, args: SuggestedArgs = [], reason?: string): string {
  return addReason(['raft', command, ...quoteArguments(args)].join(' '), reason);
}

export function quoteArguments(args: SuggestedArgs): readonly string[] {
  const operands = args.filter((arg) => typeof arg !== 'object');
  const flags = args.filter((arg) => typeof arg === 'object');
  const ordered = operands.some(looksLikeFlag) ? [...flags, '--', ...operands] : args;
  const words = ordered.flatMap((arg) => (typeof arg === 'object' ? listFlagWords(arg) : String(arg)));
  return words.map(quoteShellArg);
}

export function addReason(commandLine: string, reason: string | undefined): string {
  return reason === undefined ? commandLine : `${commandLine}${REASON_MARK}${reason}`;
}

/** Reads a suggestion. Undefined for any other line, which needs no rendering. */
export function parseSuggestion(line: string): Suggestion | undefined {
  if (line.startsWith('#') || line.startsWith('Usage: ')) return undefined;
  const colons = [...line.matchAll(QUOTED_OR_COLON)].filter(([match]) => match === ': ');
  const starts = [0, ...colons.map(({ index }) => index + 2)];
  const start = starts.find((index) => beginsWithCommand(line.slice(index)));
  const text = line.slice(start);
  const mark = [...text.matchAll(SHELL_WORD)].find((word) => text.endsWith(REASON_MARK, word.index + 2));
  const words = splitShellWords(text.slice(0, mark?.index));
  const parts = groupCalls(words);
  const hasCommand = start !== undefined || parts.some((part) => typeof part !== 'string');
  if (mark === undefined && (!hasCommand || words.some((word) => PROSE_WORD.test(word)))) return undefined;
  return { intro: start ? line.slice(0, start - 1) : undefined, parts, reason: mark && text.slice(mark.index + 2) };
}

/** Turns printed suggestions, which have their intro and their reason on separate lines, into one line each. */
export function joinPrintedLines(lines: readonly string[]): readonly string[] {
  const joined: string[] = [];
  for (const [i, printed] of lines.entries()) {
    const line = printed.trim();
    const isDeeper = printed.search(/\S/) > (lines[i - 1] ?? '').search(/\S/);
    if (line.startsWith('# ')) joined.push(addReason(joined.pop() ?? '', line.slice(2)));
    else joined.push(isDeeper && joined.at(-1)?.endsWith(':') ? `${joined.pop()} ${line}` : line);
  }
  return joined;
}

/** The words keep their quotes. */
export function splitShellWords(commandLine: string): readonly string[] {
  return commandLine.match(SHELL_WORD) ?? [];
}

export function looksLikeFlag(value: Value): boolean {
  return /^-./.test(String(value));
}

function listFlagWords(flags: SuggestedFlags): readonly string[] {
  return Object.entries(flags).flatMap(([name, values]) => {
    const flag = name.length === 1 ? `-${name}` : `--${name}`;
    if (values === undefined || typeof values === 'boolean') return values ? flag : [];
    return [values].flat().flatMap((value) => (looksLikeFlag(value) ? `${flag}=${value}` : [flag, String(value)]));
  });
}

function beginsWithCommand(text: string): boolean {
  const words = text.split(' ', 3);
  return OTHER_PROGRAMS.has(words[0] ?? '') || readCall(words) !== undefined;
}

function groupCalls(words: readonly string[]): Suggestion['parts'] {
  const end = words.findIndex((word) => SHELL_OPERATORS.has(word));
  if (end !== -1) return [...groupCalls(words.slice(0, end)), words[end] ?? '', ...groupCalls(words.slice(end + 1))];
  const afterVariables = words.findIndex((word) => !/^[A-Z_]+=/.test(word));
  const call = readCall(words.slice(afterVariables));
  return call === undefined ? words : [...words.slice(0, afterVariables), call];
}

function readCall([program, ...words]: readonly string[]): RaftCall | undefined {
  if (program !== 'raft') return undefined;
  for (const length of [2, 1]) {
    const command = words.slice(0, length).join(' ');
    const scope = SCOPES.get(command);
    if (scope !== undefined) return { command, scope, args: words.slice(length) };
  }
  return TOPICS.has(words[0]) ? { command: words[0] ?? '', scope: 'none', args: words.slice(1) } : undefined;
}

function listTopic<Topic extends string, const Name extends string>(topic: Topic, names: readonly Name[]) {
  return names.map((name) => `${topic} ${name}` as const);
}
