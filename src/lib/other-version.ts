import { RaftError } from './errors.ts';

/**
 * Creates the error for data that is intact, but in a format that this version does not know. This is not damage: the
 * node stops, changes nothing and stays a member. `what` is a clause without a full stop.
 */
export function createOtherVersionError(what: string): RaftError {
  return new RaftError('unsupported', `${what}: another version of raft wrote it. Nothing was changed.`, {
    suggestions: ['Start the node with the version that wrote its data, or with a newer one.'],
  });
}
