import { RaftError } from './errors.ts';

/**
 * Creates the error for a feature that needs a higher cluster feature level. It names the nodes that run an older
 * release, and those that do not respond.
 */
export function createNotUpgradedError(
  oldNodes: readonly string[],
  unresponsiveNodes: readonly string[] = [],
): RaftError {
  const reasons = [
    ...(oldNodes.length === 0 ? [] : [`${oldNodes.join(', ')} must be upgraded first`]),
    ...(unresponsiveNodes.length === 0 ? [] : [`${unresponsiveNodes.join(', ')} must run`]),
  ];
  const message = `Not every node can do this: ${reasons.join('; ')}. Nothing was done.`;
  return new RaftError('unsupported', message, {
    suggestions: ['raft status   # shows the version of each node'],
  });
}
