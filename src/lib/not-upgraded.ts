import { RaftError } from './errors.ts';

/** The error for a feature that needs a higher level: the nodes that have an older release, and those that do not answer. */
export function notUpgraded(old: readonly string[], silent: readonly string[] = []): RaftError {
  const reasons = [
    ...(old.length === 0 ? [] : [`${old.join(', ')} must be upgraded first`]),
    ...(silent.length === 0 ? [] : [`${silent.join(', ')} must run`]),
  ];
  const message = `Not every node can do this: ${reasons.join('; ')}. Nothing was done.`;
  return new RaftError('unsupported', message, {
    suggestions: ['raft status   # shows the version of each node'],
  });
}
