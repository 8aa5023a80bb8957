// A node with data stays in its own cluster, whatever it is told to join. Services pass `--join` at every start, so
// only the nodes at those addresses can show that this is a mistake.

import { hasLeaderAt } from '../../client/has-leader.ts';
import { fetchNodeIdentity } from '../../client/node-identity.ts';
import { RaftError } from '../../lib/errors.ts';
import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { readNodeIdentity } from '../data-directory.ts';
import { skipOwnAddresses } from '../host-addresses.ts';
import { upgradeScheme } from '../own-address.ts';
import type { StartupSettings } from '../startup-settings.ts';

const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 30_000;

interface JoinCheck extends Pick<StartupSettings, 'join' | 'listen' | 'tls'> {
  readonly dataDir: string;
  readonly credentials: Credentials | undefined;
  /** The cluster from which this one was recovered. Its nodes may return, and must not draw the survivor back. */
  readonly predecessorId: string | undefined;
  /** Whether the node founded its cluster alone, and never had another member. It was probably meant to join. */
  isLoneFounder(): boolean;
  readonly logger: Logger;
}

/**
 * Asks until another node answers, or this one has `stopped`. If only other clusters answer, a lone founder gets the
 * error with which it must stop, once that cluster has a leader. Any other node only warns: its addresses may be old.
 */
export async function checkIgnoredJoin(check: JoinCheck, stopped: Promise<unknown>): Promise<RaftError | undefined> {
  const { join, listen, tls, dataDir, credentials, predecessorId, logger } = check;
  const own = join && (await readNodeIdentity(dataDir));
  if (join === undefined || own === undefined) return undefined;
  const controller = new AbortController();
  const { signal } = controller;
  void stopped.then(() => controller.abort());
  const ask = async (url: string) => {
    const node = await fetchNodeIdentity(url, credentials, PEER_TIMEOUT_MS, signal).catch(() => undefined);
    return node?.clusterId && node.incarnation !== own.incarnation ? [{ url, clusterId: node.clusterId }] : [];
  };
  const servers = join.servers.map((url) => upgradeScheme(url, tls));
  for (let retryMs = RETRY_MS_MIN; !signal.aborted; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
    const answers = (await Promise.all((await skipOwnAddresses(servers, listen)).map(ask))).flat();
    if (signal.aborted || answers.some(({ clusterId }) => [own.clusterId, predecessorId].includes(clusterId))) break;
    const [other] = answers;
    if (other !== undefined) {
      const rejoin = suggest('node rejoin', [{ 'data-dir': dataDir, server: other.url }]);
      // A rejoin keeps the node's former role.
      const remedy = join.part === 'learner' ? 'start it with an empty --data-dir.' : `run: ${rejoin}`;
      const problem = `This node does not join ${other.url}, because ${dataDir} has the data of another cluster (${own.clusterId}, not ${other.clusterId}).`;
      if (!check.isLoneFounder()) {
        logger.warn(`${problem} If it should give up that data and join, stop it, and ${remedy}`);
        break;
      }
      const suggestions = ['To keep using that data, remove --join.', `Only to give it up and join, ${remedy}`];
      if ((await hasLeaderAt(other.url, other.clusterId, credentials)) && check.isLoneFounder())
        return new RaftError('configuration', `${problem} It has stopped, and kept that data.`, { suggestions });
    }
    await sleep(retryMs, signal);
  }
  return undefined;
}
