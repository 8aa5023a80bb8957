// Decides the order and the groups of flags in the help of every command.

import type { Command } from '@oclif/core/command';
import type { RunFlags } from '../node/run-flags.ts';

type Flag = Command.Flag.Cached;

/**
 * The groups that follow a command's own flags. A name such as `--tls` or `--from` has several meanings, so a group
 * applies only to commands that have its first flag.
 */
const GROUPS = {
  FILTER: ['where', 'from', 'to', 'since', 'until', 'term', 'kind', 'grep', 'tail'],
  ETCD: ['wal-dir', 'backup', 'audit-log', 'encryption-config'],
  MEMBERSHIP: ['auto-join', 'learner', 'standby', 'moved', 'identity-from-hostname', 'cluster-id', 'established'],
  SECURITY: ['accept-plain', 'tls', 'insecure', 'allowed-hosts', 'deny-file', 'no-deny-file', 'forget-deny-list'],
  TUNING: [
    'heartbeat-ms',
    'election-timeout-ms',
    'avoid-leading',
    'no-avoid-leading',
    'keep-damaged',
    'accept-replay',
    'no-quick-http',
  ],
  CONNECTION: ['server', 'dir', 'tls', 'timeout', 'cacert', 'cert', 'key', 'user'],
  GLOBAL: ['json'],
} as const;

/** A new flag of `raft node run` does not compile until it is in a group, or is listed here as a main or hidden flag. */
type PlacedRunFlag =
  | (typeof GROUPS)['MEMBERSHIP' | 'SECURITY' | 'TUNING'][number]
  | ('id' | 'name' | 'data-dir' | 'listen' | 'advertise' | 'peers' | 'join' | 'machine')
  | ('supervised' | 'output-file' | 'network-file');
({}) satisfies Record<Exclude<keyof RunFlags, PlacedRunFlag>, 'needs a group'>;

/** Lists the visible flags group by group. In each group, the common ones come first. */
export function listGroupedFlags(command: Command.Loadable): readonly Flag[] {
  const groups = Object.entries<readonly [string, ...string[]]>(GROUPS).filter(([, [first]]) => first in command.flags);
  const findGroup = ({ name }: Flag) => groups.findIndex(([, names]) => names.includes(name));
  const visible = Object.values(command.flags).filter(({ hidden }) => !hidden);
  return sortCommonFirst(visible, command)
    .toSorted((a, b) => findGroup(a) - findGroup(b))
    .map((flag) => ({ ...showOneValue(flag), helpGroup: groups[findGroup(flag)]?.[0] ?? '' }));
}

/** oclif shows a repeatable flag as `--learner MEMBER...`, but each of ours takes one value at a time. */
function showOneValue(flag: Flag): Flag {
  return flag.type === 'option' ? { ...flag, multiple: false } : flag;
}

/** Puts flags with a short form first, then required ones, then those that the examples use. */
export function sortCommonFirst(flags: readonly Flag[], { examples = [] }: Command.Loadable): readonly Flag[] {
  const words = new Set(examples.flatMap((each) => (typeof each === 'string' ? each : each.command).split(/[ =]/)));
  const rank = ({ required, name, char }: Flag) =>
    [char !== undefined, required, words.has(`--${name}`), true].indexOf(true);
  return flags.toSorted((a, b) => rank(a) - rank(b));
}
