import { resolve } from 'node:path';
import { fetchNodeStatuses } from '../../client/fetch-statuses.ts';
import type { OtherClusterError } from '../../client/transport/other-cluster-error.ts';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import { readCluster } from '../../operate/local/cluster-file.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { findNodeProcess } from '../../operate/local/node-process.ts';

/**
 * Explains the usual cause of an `OtherClusterError`: the cluster in `dir` is stopped, and another cluster reuses its
 * ports. Returns the error unchanged if that is not the case.
 */
export async function explainOtherClusterError(
  error: OtherClusterError,
  dir = DEFAULT_CLUSTER_DIR,
): Promise<RaftError> {
  const cluster = await readCluster(dir).catch(() => undefined);
  if (cluster === undefined) return error;
  const processes = await Promise.all(cluster.nodes.map((node) => findNodeProcess(node)));
  if (processes.some(({ state }) => state !== 'stopped')) return error;
  const [responderStatus] = await fetchNodeStatuses([error.server], { credentials: cluster.credentials });
  const responder =
    responderStatus === undefined
      ? 'a node'
      : `${escapeLineBreaks(responderStatus.name) || `node ${responderStatus.id}`}, process ${responderStatus.pid},`;
  const message = `The cluster in ${resolve(dir)} is stopped, and another one uses its addresses: ${responder} answers at ${error.server}. Nothing was changed.`;
  const suggestions = [suggest('cluster up', [], 'starts this cluster, once the other one is stopped')];
  if (responderStatus !== undefined)
    suggestions.unshift(`ps -o args= -p ${responderStatus.pid}   # shows the directory of the other cluster`);
  return new RaftError('configuration', message, { suggestions, cause: error });
}
