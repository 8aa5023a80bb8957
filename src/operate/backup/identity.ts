import type { ClusterView } from '../../client/admin/cluster-view.ts';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { incarnationPath, readBackup } from './directory.ts';
import { type Position, writeMarker } from './files.ts';

const NEW_DIRECTORY = 'Choose a new directory. A cluster that was restored or recovered needs one, too.';

/**
 * A cluster that was deleted and set up again has the same id, but its nodes have new incarnations. This requires a node
 * that the backup has seen before, unless an entry has proven the cluster, and records the others. Returns the path of one
 * such record. Errors: `configuration`, or `unreachable` if such a node may be among those that do not answer.
 */
export async function recognizeNodes(
  dir: string,
  view: ClusterView,
  { isProven = false } = {},
): Promise<string> {
  const statuses = view.answers.flatMap(({ status }) => status ?? []);
  if (statuses.length === 0) throw view.refusal ?? new RaftError('unreachable', 'No node answered.');
  const { incarnations, snapshots, entries } = await readBackup(dir);
  const unseen = statuses
    .map(({ incarnation }) => encodeURIComponent(incarnation))
    .filter((name) => !incarnations.includes(name));
  if (!isProven && snapshots.length + entries.length > 0 && unseen.length === statuses.length) {
    if (view.source?.members.some(({ id }) => !statuses.some((status) => status.id === id)))
      throw new RaftError(
        'unreachable',
        `No node that this backup has seen before answers: ${view.turnout}.`,
      );
    throw new RaftError(
      'configuration',
      `${dir} may be the backup of another cluster: it has seen none of these nodes before.`,
      { suggestions: [NEW_DIRECTORY] },
    );
  }
  for (const name of unseen) await writeMarker(incarnationPath(dir, name));
  return incarnationPath(dir, requirePresent(unseen[0] ?? incarnations[0], 'a node that was seen'));
}

/**
 * A leader has every committed entry (§5.4), which a follower need not. The view must be newer than the position, and
 * without a leader it proves nothing.
 */
export function isBehind({ leader }: ClusterView, { index, term }: Position): boolean {
  return leader !== undefined && (leader.lastIndex < index || leader.term < term);
}

export function otherHistory(why: string): RaftError {
  return new RaftError(
    'configuration',
    `The cluster does not continue this backup: ${why}. It was rolled back or set up again.`,
    {
      suggestions: ['Keep this backup: it has entries that the cluster lacks. Back up into a new directory.'],
    },
  );
}

export function otherCluster(dir: string, why: string): RaftError {
  return new RaftError('configuration', `${dir} is the backup of another cluster: ${why}.`, {
    suggestions: [NEW_DIRECTORY],
  });
}
