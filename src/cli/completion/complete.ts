// Decides what can follow a partly typed command line, from the commands in oclif's manifest.

import { parseArgs } from 'node:util';
import type { Command } from '@oclif/core';
import { ALIASES } from '../aliases.ts';

type CommandSpec = Pick<Command.Cached, 'id' | 'hidden' | 'summary' | 'strict' | 'args' | 'flags'>;
type Choice = readonly [word: string, description?: string | undefined];
type Reading = ReturnType<typeof parseAsCommand>;

interface Offer {
  readonly choices: readonly Choice[];
  /** Whether the shell should add file names. */
  readonly hasFiles?: boolean;
}

export interface CompletionSource {
  readonly commands: readonly CommandSpec[];
  readonly topics: readonly { readonly name: string; readonly description?: string | undefined }[];
  readonly listNodeNames: (dir: string | undefined) => Promise<readonly string[]>;
}

/** What a value is follows from its placeholder in the help: the name of an argument, or a flag's `helpValue`. */
const NODE_PLACEHOLDER = /^(nodes?|member|logs?|directories)$/i;
const FILE_PLACEHOLDER = /file|dir|path|^(logs?|nodes|backup|data|cluster)$/i;

/** A redirection's operator, such as `<`, `2>>`, `&>`, `>&` or `>|`. */
const OPERATOR = /(?:\d+|&|\{\w+\})?[<>]+[&|]?/;
const REDIRECTION = new RegExp(`^${OPERATOR.source}`);
/** The closing quote may be missing. */
const QUOTED = /\\(.)|'([^']*)'?|"((?:\\.|[^"])*)"?/gs;
const WORD = new RegExp(`(?:${OPERATOR.source}\\s*)?(?:${QUOTED.source}|[^\\s<>&])+`, 'gs');

/** Completes the last word of `line`, which ends at the cursor. For `--flag=value`, the choices are only the values. */
export async function completeLine(line: string, source: CompletionSource): Promise<Required<Offer>> {
  const shellWords = splitWords(line);
  if (REDIRECTION.test(shellWords.at(-1) ?? '')) return { choices: [], hasFiles: true };
  const [, ...words] = shellWords.filter((word) => !REDIRECTION.test(word)).map(unquote);
  const [, flag, typed = ''] = /^(?:(--[^=]+)=)?(.*)$/s.exec(words.pop() ?? '') ?? [];
  if (flag !== undefined) words.push(flag);
  if (words[0] === 'help') words.shift();
  // Only a command knows which of its flags take a value, and they may precede it. So each command parses the line.
  const readings = source.commands
    .filter(({ hidden }) => !hidden)
    .flatMap((command) => listNames(command).map((name) => parseAsCommand(words, name, command)))
    .filter(({ isPossible }) => isPossible);
  const longest = Math.max(...readings.filter(({ position }) => position >= 0).map(({ name }) => name.length));
  const offers = await Promise.all(
    readings
      .filter(({ name, openFlag }) => name.length >= longest && (flag === undefined || openFlag !== undefined))
      .map((reading) => buildOffer(reading, typed, source)),
  );
  const choices = new Map(offers.flatMap((offer) => offer.choices).map((choice) => [choice[0], choice]));
  return {
    choices: [...choices.values()].filter(([word]) => word.startsWith(typed)),
    hasFiles: offers.some(({ hasFiles }) => hasFiles),
  };
}

/** Splits a line as a shell does, but keeps the quotes. A redirection and its target are one word. */
function splitWords(line: string): string[] {
  // A character at the cursor makes the last word match even if it is empty.
  const words = `${line.replaceAll('\\\n', ' ')}_`.match(WORD) ?? [];
  return words.map((word, i) => (i === words.length - 1 ? word.slice(0, -1) : word));
}

function unquote(word: string): string {
  return word.replaceAll(QUOTED, (_, escaped, inSingle, inDouble) => escaped ?? inSingle ?? inDouble);
}

/** Lists the words that call a command: its own, its aliases, and those with an alias of its topic. */
function listNames({ id }: CommandSpec): readonly string[][] {
  const name = id.replaceAll(':', ' ');
  const aliases = [...ALIASES].filter(([, target]) => `${name} `.startsWith(`${target} `));
  return [name, ...aliases.map(([alias, target]) => name.replace(target, alias))].map((each) => each.split(' '));
}

function parseAsCommand(args: string[], name: readonly string[], command: CommandSpec) {
  const options = Object.fromEntries(
    Object.entries(command.flags).map(([long, { type, char }]) => [
      long,
      { type: type === 'option' ? 'string' : 'boolean', ...(char && { short: char }) } as const,
    ]),
  );
  const { values, positionals, tokens } = parseArgs({ args, options, strict: false, tokens: true });
  const last = tokens.at(-1);
  const lastFlag = last?.kind === 'option' && last.value === undefined ? command.flags[last.name] : undefined;
  /** The index of the argument at the cursor; negative within the name of the command. */
  const position = positionals.length - name.length;
  const isPossible =
    name.every((word, i) => word === (positionals[i] ?? word)) &&
    (position >= 0 || Object.keys(values).every((long) => long in options));
  const openFlag = lastFlag?.type === 'option' ? lastFlag : undefined;
  const hasFlagsEnded = tokens.some(({ kind }) => kind === 'option-terminator');
  return { name, command, values, position, isPossible, openFlag, hasFlagsEnded };
}

async function buildOffer(reading: Reading, typed: string, source: CompletionSource): Promise<Offer> {
  const { name, command, values, position, openFlag, hasFlagsEnded } = reading;
  if (openFlag === undefined && typed.startsWith('-') && !hasFlagsEnded) {
    const flags = Object.values(command.flags).filter(({ hidden }) => !hidden);
    return { choices: [['--help'], ...flags.map((flag): Choice => [`--${flag.name}`, flag.description])] };
  }
  if (openFlag === undefined && position < 0) {
    const topic = source.topics.find((each) => each.name === (ALIASES.get(name[0] ?? '') ?? name[0]));
    return { choices: [[name.at(position) ?? '', position === -1 ? command.summary : topic?.description]] };
  }
  const args = Object.values(command.args);
  const input = openFlag ?? args[position] ?? (command.strict ? undefined : args.at(-1));
  const placeholder = String(openFlag?.helpValue ?? input?.name ?? '');
  // In a placeholder such as `kv|echo|FILE`, lowercase alternatives are literal.
  const words = [...(input?.options ?? placeholder.match(/[a-z]+(?=\|)|(?<=\|)[a-z]+/g) ?? [])];
  if (NODE_PLACEHOLDER.test(placeholder)) {
    const names = values.server ? [] : await source.listNodeNames(values.dir?.toString());
    if (values.server || names.length > 0) words.push(...names, 'leader');
  }
  return { choices: words.map((word) => [word]), hasFiles: hasFlagsEnded || FILE_PLACEHOLDER.test(placeholder) };
}
