// Accepts flags before the command, as in `alias prod='raft --server URL'`. oclif needs the command first.

import type { Command } from '@oclif/core/command';
import { looksLikeFlag } from '../lib/text/suggestion.ts';
import { expandAlias } from './aliases.ts';

type Commands = readonly Pick<Command.Cached, 'id' | 'flags'>[];

/** Moves the flags before the command to where its other flags begin. */
export function moveLeadingFlags(args: readonly string[], commands: Commands): readonly string[] {
  let start = 0;
  for (let flag = args[0] ?? ''; looksLikeFlag(flag); flag = args[start] ?? '') {
    if (flag === '--') return args;
    if (flag === '--version' || flag === '-v') return [flag];
    start += takesNextWord(flag, args.slice(start + 1), commands) ? 2 : 1;
  }
  const rest = args.slice(start);
  const firstFlagIndex = rest.findIndex(looksLikeFlag);
  return rest.toSpliced(firstFlagIndex === -1 ? rest.length : firstFlagIndex, 0, ...args.slice(0, start));
}

function takesNextWord(flag: string, following: readonly string[], commands: Commands): boolean {
  // The value is attached in `--dir=data` and `-n5`.
  if (/=|^-[^-].|^(--help|-h)$/.test(flag)) return false;
  const listDefinitions = (among: Commands) =>
    among
      .flatMap(({ flags }) => Object.values(flags))
      .filter(({ name, char, aliases = [] }) => [name, char, ...aliases].includes(flag.replace(/^--?/, '')));
  const listNamed = (words: readonly string[]) =>
    commands.filter(({ id }) => `${expandAlias(words).join(':')}:`.startsWith(`${id}:`));
  const named = listNamed(following);
  // A command that follows directly decides: `--tls` is a switch only in `cluster up`.
  const definitions = [named, commands].map(listDefinitions).find(({ length }) => length > 0);
  const [later] = named.length === 0 && !looksLikeFlag(following[0] ?? '') ? listNamed(following.slice(1)) : [];
  // A flag that the command lacks, such as `--token SECRET`, must not have its value reported as a command.
  if (later !== undefined && listDefinitions([later]).length === 0) return true;
  return (
    definitions?.some(({ type }) => type === 'option') ?? (named.length === 0 && !looksLikeFlag(following[0] ?? ''))
  );
}
