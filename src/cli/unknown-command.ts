// Builds "Did you mean" suggestions for unknown commands and flags. A topic is a group of commands, such as `kv`.

import { readFile } from 'node:fs/promises';
import type { Command } from '@oclif/core/command';
import { distance as editDistance } from 'fastest-levenshtein';
import { createUsageError, type RaftError } from '../lib/errors.ts';
import { quoteShellArg } from '../lib/text/quote.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { ALIASES, expandAlias, getTypedCommandName } from './aliases.ts';
import { type Failure, HELP_SUGGESTION } from './failure.ts';
import { readTokens, type Token } from './flags/words.ts';

const EDIT_DISTANCE_MAX = 2;

/** Longer input is not treated as a misspelled name, and is truncated in messages. */
const NAME_LENGTH_MAX = 64;

/** If the arguments together are longer than this, the suggested command omits them. */
const ARGUMENTS_LENGTH_MAX = 1_000;

/** For each command, the names that other tools use for the same action. */
const SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  autocomplete: ['completion', 'completions'],
  status: ['stats', 'state', 'health', 'nodes'],
  'kv put': ['set', 'write', 'store', 'insert'],
  'kv get': ['read', 'fetch'],
  'kv delete': ['del', 'rm', 'remove', 'unset'],
  'kv list': ['ls', 'keys', 'scan', 'range'],
  'kv usage': ['du', 'count', 'size'],
  'kv import': ['load'],
  'kv touch': ['expire', 'extend'],
  'kv undo': ['revert', 'rollback'],
  'cluster up': ['create', 'new', 'init', 'run', 'launch'],
  'cluster down': ['destroy', 'shutdown'],

  'cluster status': ['list', 'ls', 'ps', 'info', 'show', 'health', 'stat', 'stats', 'state'],
  'config get': ['list', 'ls', 'show', 'members', 'peers', 'list-peers', 'member'],
  'leader show': ['get', 'who', 'status'],
  'leader transfer': ['move', 'move-leader', 'change', 'set', 'step-down'],
  'log inspect': ['show', 'view', 'open', 'read', 'cat', 'tail'],
  'log verify': ['check', 'validate', 'fsck'],
  'log repair': ['fix', 'recover', 'truncate'],
  'log diff': ['compare'],
  'snapshot save': ['backup'],
  'node run': ['start', 'up', 'serve'],
};

/** Commands that stop nodes or delete data. They are never suggested for a typo, which may have meant one that reads. */
const DESTRUCTIVE_COMMANDS: ReadonlySet<string> = new Set([
  ...['down', 'kill', 'partition', 'pause', 'remove', 'restart', 'stop'].map((verb) => `cluster ${verb}`),
  ...['chaos', 'config remove', 'config set', 'guard', 'kv delete', 'kv txn', 'log repair', 'node rejoin'],
  ...['kv import', 'kv touch', 'kv undo', 'recover apply', 'snapshot restore', 'tls renew', 'upgrade finish'],
]);

/** Words that get only a help page: `demote` needs other arguments, and `stop` may be a typo of `top`. */
const HELP_PAGES = new Map(Object.entries({ demote: 'config set --help', stop: 'cluster --help' }));

/** `raft node stop node1` means `raft cluster stop node1`. */
const LOCAL_NODE_ACTIONS: readonly string[] = ['kill', 'pause', 'remove', 'restart', 'resume', 'start', 'stop'];

interface CommandGuess {
  /** The name of a command or of a topic. */
  readonly name: string;
  /** How many of the typed words `name` replaces. Infinity drops all arguments from the suggestion. */
  readonly replacedWordCount: number;
}

/** Creates the error for a command that oclif cannot find. `commands` lists all command names, such as `kv put`. */
export function createUnknownCommandError(typedArgs: readonly string[], commands: readonly string[]): RaftError {
  const args = expandAlias(typedArgs);
  const firstFlagIndex = args.findIndex((arg) => arg.startsWith('-'));
  const words = args.slice(0, firstFlagIndex === -1 ? args.length : Math.max(firstFlagIndex, 1));
  const knownCommand = commands.find((name) => `${words.join(' ')} `.startsWith(`${name} `));
  if (knownCommand !== undefined) {
    const extraArguments = words.slice(knownCommand.split(' ').length).join(' ');
    return createUsageError(`Unexpected argument: ${truncateName(extraArguments)}.`, [
      ...suggestFirstRun(knownCommand, readTokens(args.slice(knownCommand.split(' ').length)), extraArguments),
      `raft ${getTypedCommandName(knownCommand, typedArgs)} --help   # explains its arguments and flags`,
    ]);
  }
  const [firstWord = ''] = words;
  const topicCommands = commands.filter((name) => name.startsWith(`${firstWord} `));
  const typedName = typedArgs.slice(0, Math.min(words.length, topicCommands.length > 0 ? 2 : 1)).join(' ');
  const topic = topicCommands.length > 0 ? `${firstWord} ` : '';
  const names = [...commands, ...ALIASES.keys()].filter((name) => name.startsWith(topic));
  const guess = guessBySynonym(words, commands) ?? guessBySpelling(words, names);
  return createUsageError(`Unknown command: ${JSON.stringify(truncateName(typedName))}.`, [
    ...(guess === undefined || guess.name === `${topic}--help`
      ? []
      : [`Did you mean: ${formatCorrectedCommand(args, guess)}`]),
    `raft ${topic === '' ? '' : `${typedArgs[0]} `}--help   # lists the commands`,
  ]);
}

export async function readCommands(root: URL): Promise<readonly Command.Cached[]> {
  const manifest = await readFile(new URL('oclif.manifest.json', root)).catch(() => new Uint8Array());
  return Object.values(getField(tryParseJsonBytes(manifest), 'commands') ?? {});
}

export async function readCommandNames(root: URL): Promise<readonly string[]> {
  return (await readCommands(root)).map(({ id }) => id.replaceAll(':', ' '));
}

function formatCorrectedCommand(args: readonly string[], { name, replacedWordCount }: CommandGuess): string {
  const rest = args.slice(replacedWordCount).map((arg) => ` ${quoteShellArg(arg)}`);
  return `raft ${name}${rest.join('').length > ARGUMENTS_LENGTH_MAX ? '' : rest.join('')}`;
}

/** Guesses the command from `SYNONYMS` or from a missing topic: `kv set`, `set` and `put` all mean `kv put`. */
function guessBySynonym(
  [first = '', second, third]: readonly string[],
  commands: readonly string[],
): CommandGuess | undefined {
  if (SYNONYMS.status?.includes(first) === true) return { name: 'status', replacedWordCount: 1 };
  const topicCommands = commands.filter((name) => name.startsWith(`${first} `));
  const word = topicCommands.length > 0 ? second : first;
  if (word === undefined) return undefined;
  if (word === 'help') {
    const name = topicCommands.find((each) => each === `${first} ${third}`) ?? first;
    return { name: `${name} --help`, replacedWordCount: Number.POSITIVE_INFINITY };
  }
  if (first === 'kv' && (word === 'export' || word === 'dump'))
    // As in Consul, the argument is a prefix. The name of an output file would match no keys.
    return { name: 'kv list --json', replacedWordCount: third?.endsWith('.json') ? 3 : 2 };
  // Without a node, `cluster stop` would stop them all, and `start` more likely means `node run`.
  if (first === 'node' && LOCAL_NODE_ACTIONS.includes(word) && (third !== undefined || word !== 'start'))
    return { name: `cluster ${word}${third === undefined ? ' NODE' : ''}`, replacedWordCount: 2 };
  const helpPage = HELP_PAGES.get(word);
  if (helpPage !== undefined) return { name: helpPage, replacedWordCount: Number.POSITIVE_INFINITY };
  const matching = (topicCommands.length > 0 ? topicCommands : commands).filter(
    (name) => name.split(' ')[1] === word || SYNONYMS[name]?.includes(word) === true,
  );
  // Prefer the most frequently used topics.
  const name = ['kv ', 'log ', '']
    .map((topic) => matching.find((each) => each.startsWith(topic)))
    .find((each) => each !== undefined);
  return name === undefined ? undefined : { name, replacedWordCount: topicCommands.length > 0 ? 2 : 1 };
}

function guessBySpelling(words: readonly string[], commands: readonly string[]): CommandGuess | undefined {
  const topics = commands.map((name) => name.split(' ')[0] ?? '');
  const twoWords = words.slice(0, 2).join(' ');
  const twoWordMatch = findHarmlessName(twoWords, commands);
  // A second word is part of the name only if it makes the match closer. Otherwise it is an argument.
  if (twoWordMatch !== undefined && editDistance(twoWords, twoWordMatch) < editDistance(words[0] ?? '', twoWordMatch))
    return { name: twoWordMatch, replacedWordCount: 2 };
  const name = findHarmlessName(words[0] ?? '', [...commands, ...topics]);
  if (name === undefined) return undefined;
  // For a topic, drop the remaining words: a topic alone lists its commands.
  const keepsArguments = commands.includes(name) && !isDestructive(`${name} ${words[1]}`);
  return { name, replacedWordCount: keepsArguments ? 1 : Number.POSITIVE_INFINITY };
}

function isDestructive(name: string): boolean {
  return DESTRUCTIVE_COMMANDS.has(ALIASES.get(name) ?? name);
}

/** Like `findSimilarName`, but finds nothing if a destructive command is closer than every other name. */
function findHarmlessName(typed: string, names: readonly string[]): string | undefined {
  // On a tie, the longer name has more in common with the input: `tp` is `top`, not `up`.
  const harmless = names.filter((each) => !isDestructive(each)).sort((a, b) => b.length - a.length);
  const name = findSimilarName(typed, [...harmless, ...names]);
  return name === undefined || isDestructive(name) ? undefined : name;
}

/** Returns the flag that the user probably meant by `typed`. Both are without leading dashes. */
function findSimilarFlag(typed: string, flags: readonly string[]): string | undefined {
  // Without a flag that begins so, try a whole word: `dir` suggests `data-dir`, and `data-dir` suggests `dir`.
  const wordMatch = flags.find((name) => name.split('-').includes(typed) || typed.split('-').includes(name));
  const fullNames = flags.filter((name) => typed.length > EDIT_DISTANCE_MAX && name.startsWith(typed));
  return fullNames.toSorted((a, b) => a.length - b.length)[0] ?? wordMatch ?? findSimilarName(typed, flags);
}

function findSimilarName(typed: string, names: readonly string[]): string | undefined {
  if (typed.length <= EDIT_DISTANCE_MAX || typed.length > NAME_LENGTH_MAX) return undefined;
  const candidates = names
    .map((name) => ({ name, distance: editDistance(typed, name) }))
    .filter(({ distance }) => distance > 0 && distance <= EDIT_DISTANCE_MAX)
    // Two edits turn too many words into one as short as `up`.
    .filter(({ name, distance }) => distance < name.slice(name.lastIndexOf(' ') + 1).length);
  return candidates.toSorted((a, b) => a.distance - b.distance)[0]?.name;
}

function truncateName(text: string): string {
  return text.length <= NAME_LENGTH_MAX ? text : `${text.slice(0, NAME_LENGTH_MAX)}…`;
}

/** The arguments that can well begin with a dash. */
const FREE_TEXT_ARGUMENTS: readonly string[] = ['key', 'prefix', 'text'];

type CommandClass = Pick<typeof Command, 'id' | 'args' | 'flags' | 'strict' | 'usage'>;

/** Replaces `HELP_SUGGESTION` with the command's usage line, or with the flag that the user probably meant. */
export function addUsageSuggestions(
  failure: Failure,
  error: unknown,
  command: CommandClass,
  tokens: readonly Token[],
): Failure {
  if (!failure.suggestions.includes(HELP_SUGGESTION)) return failure;
  const flags = Object.keys(command.flags).filter((name) => command.flags[name]?.hidden !== true);
  const unknownFlag = findUnknownFlag(error);
  const suggestedFlag = unknownFlag === undefined ? undefined : findSimilarFlag(unknownFlag, flags);
  const name = `raft ${getTypedCommandName(command.id)}`;
  const mayBeValue =
    unknownFlag !== undefined && Object.keys(command.args).some((arg) => FREE_TEXT_ARGUMENTS.includes(arg));
  const suggestions = [
    ...suggestFirstRun(command.id.replaceAll(':', ' '), tokens, String(getField(error, 'args'))),
    ...(command.id === 'kv:get' ? suggestList(tokens) : []),
    suggestedFlag === undefined
      ? `Usage: ${name}${formatUsageParameters(command)}`
      : `Did you mean --${suggestedFlag}?`,
    ...(mayBeValue ? ['To pass a value that begins with a dash, put -- before it, after all flags.'] : []),
    `${name} --help   # explains its arguments and flags`,
  ];
  return { ...failure, suggestions };
}

/** etcdctl and Consul read several keys with a flag of `get`. */
function suggestList(tokens: readonly Token[]): readonly string[] {
  const guess = tokens.find(({ flag = '' }) => /^--?(prefix|recurse|recursive|r|all|keys|keys-only)$/i.test(flag));
  const prefix = tokens.find(({ flag }) => flag === undefined)?.value ?? guess?.value ?? 'PREFIX';
  return guess === undefined ? [] : [`To read all keys with a prefix: ${suggest('kv list', [prefix])}`];
}

/** Suggests a working line for `raft node run` alone, and for `raft cluster up 5`. */
function suggestFirstRun(name: string, tokens: readonly Token[], unexpected: string): readonly string[] {
  if (name === 'node run' && tokens.every(({ flag }) => flag === '--json'))
    return [
      `Start a single-node cluster: ${suggest('node run', [{ id: 1, 'data-dir': 'solo-data', listen: '127.0.0.1:7700' }])}`,
    ];
  const hasCount = tokens.some(({ flag = '' }) => /^(-n|--nodes)/.test(flag));
  if (name !== 'cluster up' || !/^\d+$/.test(unexpected) || hasCount) return [];
  const corrected = tokens
    .filter(({ flag }) => flag !== '--')
    .flatMap(({ flag, words }) => (flag === undefined ? ['-n', ...words] : words));
  return [`Did you mean: ${formatCorrectedCommand(corrected, { name, replacedWordCount: 0 })}`];
}

/** Formats the required flags and the arguments for a usage line, as in ` KEY VALUE` or ` --data-dir DIR [NODE]`. */
export function formatUsageParameters({ args, flags, strict, usage }: CommandClass | Command.Loadable): string {
  const required = Object.entries(flags).filter(([, flag]) => flag.required === true);
  const words = [
    ...required.map(([name, flag]) => `--${name} ${'helpValue' in flag ? flag.helpValue : 'VALUE'}`),
    ...Object.entries(args).map(([name, arg], i, all) => {
      // A command with a usage of its own takes other things after its arguments.
      const isList = strict === false && usage === undefined && i === all.length - 1;
      const word = `${name.toUpperCase()}${isList ? '...' : ''}`;
      return arg.required === true ? word : `[${word}]`;
    }),
  ];
  return words.map((word) => ` ${word}`).join('');
}

/** Returns the first flag that oclif did not recognize, without leading dashes. */
function findUnknownFlag(error: unknown): string | undefined {
  const flags = getField(error, 'flags');
  const first: unknown = Array.isArray(flags) ? flags[0] : undefined;
  return typeof first === 'string' ? first.replace(/^-+/, '').replace(/=.*$/s, '') : undefined;
}
