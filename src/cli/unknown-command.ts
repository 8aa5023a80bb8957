import { readFile } from 'node:fs/promises';
import type { Command } from '@oclif/core/command';
import { distance as editDistance } from 'fastest-levenshtein';
import { RaftError } from '../lib/errors.ts';
import { quoteShellArg } from '../lib/text/shell-word.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { type Failure, SEE_HELP } from './failure.ts';

/** A suggested name differs from the typed one by at most this many letters. */
const DISTANCE_MAX = 2;

/** A longer text is not a misspelled name. It is shortened in messages. */
const NAME_LENGTH_MAX = 64;

/** Longer arguments are not repeated. */
const ARGUMENTS_LENGTH_MAX = 1_000;

/** Names from other tools, by the command that does the same here. */
const SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  status: ['stats', 'state', 'health', 'nodes'],
  'kv put': ['set', 'write', 'store', 'insert'],
  'kv get': ['read', 'fetch'],
  'kv delete': ['del', 'rm', 'remove', 'unset'],
  'kv list': ['ls', 'keys', 'scan', 'range'],
  'cluster up': ['create', 'new', 'init', 'run', 'launch'],
  'cluster down': ['destroy', 'shutdown'],
  'cluster start': ['restart'],
  'cluster status': ['list', 'ls', 'ps', 'info', 'show', 'health'],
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

/** What a command line probably means. */
interface Guess {
  /** The name of a command or of a topic. */
  readonly name: string;
  /** How many of the typed words it replaces. */
  readonly replaces: number;
}

/** The error if oclif finds no command. `commands` are the names of all commands, such as `kv put`. */
export function unknownCommand(args: readonly string[], commands: readonly string[]): RaftError {
  const flag = args.findIndex((arg) => arg.startsWith('-'));
  const words = args.slice(0, flag === -1 ? args.length : Math.max(flag, 1));
  const known = commands.find((name) => `${words.join(' ')} `.startsWith(`${name} `));
  if (known !== undefined) {
    const rest = words.slice(known.split(' ').length).join(' ');
    return new RaftError('usage', `Unexpected argument: ${shortened(rest)}.`, {
      suggestions: [`raft ${known} --help   # explains its arguments and flags`],
    });
  }
  const [first = ''] = words;
  const ofTopic = commands.filter((name) => name.startsWith(`${first} `));
  const typed = words.slice(0, ofTopic.length > 0 ? 2 : 1).join(' ');
  const meant = sameMeaning(words, commands) ?? misspelled(words, ofTopic.length > 0 ? ofTopic : commands);
  return new RaftError('usage', `Unknown command: ${JSON.stringify(shortened(typed))}.`, {
    suggestions: [
      ...(meant === undefined ? [] : [`Did you mean: ${corrected(args, meant)}`]),
      `raft ${ofTopic.length > 0 ? `${first} ` : ''}--help   # lists the commands`,
    ],
  });
}

/** The names of all commands, from the manifest beside package.json. */
export async function commandNames(root: URL): Promise<readonly string[]> {
  const manifest = await readFile(new URL('oclif.manifest.json', root)).catch(() => new Uint8Array());
  return Object.keys(getField(tryParseJsonBytes(manifest), 'commands') ?? {}).map((id) =>
    id.replaceAll(':', ' '),
  );
}

/** The command line with the right name, unless it is long. */
function corrected(args: readonly string[], { name, replaces }: Guess): string {
  const rest = args.slice(replaces).map((arg) => ` ${quoteShellArg(arg)}`);
  return `raft ${name}${rest.join('').length > ARGUMENTS_LENGTH_MAX ? '' : rest.join('')}`;
}

/** `kv set` means `kv put`, and so does `put` or `set` alone. */
function sameMeaning(
  [first = '', second]: readonly string[],
  commands: readonly string[],
): Guess | undefined {
  if (SYNONYMS.status?.includes(first) === true) return { name: 'status', replaces: 1 };
  const ofTopic = commands.filter((name) => name.startsWith(`${first} `));
  const word = ofTopic.length > 0 ? second : first;
  if (word === undefined) return undefined;
  // It is spelled almost like `remove`, and its arguments would mean something else to `config set`.
  if (word === 'demote') return { name: 'config set --help', replaces: Number.POSITIVE_INFINITY };
  const matching = (ofTopic.length > 0 ? ofTopic : commands).filter(
    (name) => name.split(' ')[1] === word || SYNONYMS[name]?.includes(word) === true,
  );
  // The topics that are used most go first.
  const name = ['kv ', 'log ', '']
    .map((topic) => matching.find((each) => each.startsWith(topic)))
    .find((each) => each !== undefined);
  return name === undefined ? undefined : { name, replaces: ofTopic.length > 0 ? 2 : 1 };
}

function misspelled(words: readonly string[], commands: readonly string[]): Guess | undefined {
  const topics = commands.map((name) => name.split(' ')[0] ?? '');
  const both = similar(words.slice(0, 2).join(' '), commands);
  if (both !== undefined) return { name: both, replaces: 2 };
  const name = similar(words[0] ?? '', [...commands, ...topics]);
  if (name === undefined) return undefined;
  // A topic alone lists its commands.
  return { name, replaces: commands.includes(name) ? 1 : Number.POSITIVE_INFINITY };
}

/** The flag that an unknown flag probably means, both without dashes. */
function similarFlag(typed: string, flags: readonly string[]): string | undefined {
  const containing = flags.find((name) => name.split('-').includes(typed) || typed.split('-').includes(name));
  return containing ?? similar(typed, flags);
}

/** The name that is spelled most like `typed`, if one is close. */
function similar(typed: string, names: readonly string[]): string | undefined {
  if (typed.length <= DISTANCE_MAX || typed.length > NAME_LENGTH_MAX) return undefined;
  const near = names
    .map((name) => ({ name, distance: editDistance(typed, name) }))
    .filter(({ distance }) => distance > 0 && distance <= DISTANCE_MAX);
  return near.toSorted((a, b) => a.distance - b.distance)[0]?.name;
}

function shortened(text: string): string {
  return text.length <= NAME_LENGTH_MAX ? text : `${text.slice(0, NAME_LENGTH_MAX)}…`;
}

type CommandClass = Pick<typeof Command, 'id' | 'args' | 'flags'>;

/** Replaces the general advice in a usage error by how this command is used. */
export function withUsage(failure: Failure, error: unknown, command: CommandClass): Failure {
  if (!failure.suggestions.includes(SEE_HELP)) return failure;
  const flags = Object.keys(command.flags).filter((name) => command.flags[name]?.hidden !== true);
  const unknown = unknownFlagOf(error);
  const meant = unknown === undefined ? undefined : similarFlag(unknown, flags);
  const name = `raft ${command.id.replaceAll(':', ' ')}`;
  const suggestions = [
    meant === undefined ? `Usage: ${name}${parametersOf(command)}` : `Did you mean --${meant}?`,
    `${name} --help   # explains its arguments and flags`,
  ];
  return { ...failure, suggestions };
}

/** ` KEY VALUE`, ` --data-dir DIR [NODE]` */
function parametersOf({ args, flags }: CommandClass): string {
  const required = Object.entries(flags).filter(([, flag]) => flag.required === true);
  const words = [
    ...required.map(([name, flag]) => `--${name} ${'helpValue' in flag ? flag.helpValue : 'VALUE'}`),
    ...Object.entries(args).map(([name, arg]) =>
      arg.required === true ? name.toUpperCase() : `[${name.toUpperCase()}]`,
    ),
  ];
  return words.map((word) => ` ${word}`).join('');
}

/** The first flag that oclif did not know, without dashes. */
function unknownFlagOf(error: unknown): string | undefined {
  const flags = getField(error, 'flags');
  const first: unknown = Array.isArray(flags) ? flags[0] : undefined;
  return typeof first === 'string' ? first.replace(/^-+/, '').replace(/=.*$/s, '') : undefined;
}
