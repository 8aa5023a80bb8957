import { RaftError } from '../../lib/errors.ts';
import type { ClusterView } from '../cluster-view.ts';
import { incarnationPath, readBackup } from './directory.ts';
import { writeMarker } from './files.ts';

const NEW_DIRECTORY = 'Choose a new directory. A cluster that was restored or recovered needs one, too.';

/**
 * A cluster that was deleted and set up again has the same id, but its nodes have new incarnations. This requires a node
 * that the backup has seen before, unless an entry has proven the cluster, and records the others. Errors: `configuration`,
 * or `unreachable` if such a node may be among those that do not answer.
 */
export async function recognizeNodes(
  dir: string,
  view: ClusterView,
  { isProven = false } = {},
): Promise<void> {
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
}

export function otherCluster(dir: string, why: string): RaftError {
  return new RaftError('configuration', `${dir} is the backup of another cluster: ${why}.`, {
    suggestions: [NEW_DIRECTORY],
  });
}
