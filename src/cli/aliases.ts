// Rewrites the command names that people guess from other tools. Unlike oclif's aliases, these do not clutter the help.

import { hasCommonSwitch, readTokens } from './flags/words.ts';

/** The command or topic that each alias stands for. */
export const ALIASES: ReadonlyMap<string, string> = new Map([
  ['backup check', 'backup verify'],
  ['backup inspect', 'backup list'],
  ['backup ls', 'backup list'],
  ['backup restore', 'snapshot restore'],
  ['backup show', 'backup list'],
  ['backup status', 'backup list'],
  ['cluster list', 'cluster status'],
  ['cluster top', 'top'],
  ['config list', 'config get'],
  ['config show', 'config get'],
  ['endpoint health', 'status'],
  ['endpoint status', 'status'],
  ['kv del', 'kv delete'],
  ['kv ls', 'kv list'],
  ['kv rm', 'kv delete'],
  ['kv set', 'kv put'],
  ['logs', 'cluster logs'],
  ['ls', 'kv list'],
  ['member', 'config'],
  ['member list', 'config get'],
  ['member show', 'config get'],
  ['members', 'config get'],
  ['node list', 'status'],
  ['node status', 'status'],
  ['snapshot status', 'snapshot inspect'],
]);

/** Replaces an alias at the start of a command line. The longest alias wins. */
export function expandAlias(args: readonly string[]): string[] {
  for (const length of [2, 1]) {
    const command = ALIASES.get(args.slice(0, length).join(' '));
    if (command !== undefined && !isBackupCommand(args)) return [...command.split(' '), ...args.slice(length)];
  }
  return [...args];
}

/** Returns the alias by which the user called the command `id`, or else its name, so that errors repeat their words. */
export function getTypedCommandName(id: string, args: readonly string[] = process.argv.slice(2)): string {
  const name = id.replaceAll(':', ' ');
  const candidates = [args.slice(0, 2), args.slice(0, 1)];
  return (
    candidates.find((words) => expandAlias([...words, '--help']).join(' ') === `${name} --help`)?.join(' ') ?? name
  );
}

/** Without a further argument, `raft backup restore` backs up into ./restore. Scripts may rely on that. */
function isBackupCommand(args: readonly string[]): boolean {
  if (args[0] !== 'backup' || hasCommonSwitch(args, '--help') || hasCommonSwitch(args, '-h')) return false;
  const flagsWithValue = ['keep', 'max-outage', 'machine', 'dir', 'server', 'tls'];
  const flags = Object.fromEntries(flagsWithValue.map((name) => [name, { type: 'option' }]));
  return readTokens(args, flags).filter(({ flag }) => flag === undefined).length <= 2;
}
