import { NodeProbe } from '../../client/node-probe.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import type { TlsOptions } from '../../net/http/tls-acceptor.ts';

/**
 * The members' lists end with those members, so a new node needs the names in its own file. If the leader cannot be
 * asked, `servers` stand in for it. Errors: `configuration`, `unreachable`.
 */
export async function requireDenyFileToJoin(
  tls: TlsOptions | undefined,
  { leaderUrl }: Pick<NodeStatus, 'leaderUrl'>,
  servers: readonly string[],
): Promise<void> {
  if (tls === undefined || (tls.denyList?.summary?.count ?? 0) > 0) return;
  using probe = new NodeProbe(tls.credentials);
  for (const url of leaderUrl === null ? servers : [leaderUrl, ...servers]) {
    const result = await probe.fetchReport(url, { timeoutMs: CLIENT_TIMEOUT_MS });
    if (result.type !== 'report') continue;
    const { denyList } = result.report;
    if (denyList === undefined || (denyList.count === 0 && tls.denyList?.summary !== undefined)) return;
    throw new RaftError(
      'configuration',
      `The cluster has a deny list, so this node needs --deny-file (the option denyFile), with a copy of the file at ${url}.`,
    );
  }
  throw new RaftError('unreachable', 'No member answered whether the cluster has a deny list.');
}
