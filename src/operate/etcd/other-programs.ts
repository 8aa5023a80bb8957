import { type HttpGet, identifyProgram } from '../../client/node-probe.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';

/** What Consul, Nomad or Vault reports about itself without a token, and its own commands that show more. */
export interface HashicorpStatus {
  readonly sentence: string;
  readonly commands: readonly string[];
}

/**
 * Returns the status of the Consul, Nomad or Vault server at `url`, if there is one. `get` accepts any certificate
 * and only identifies the program. The state comes only from `getTrusted`.
 */
export async function probeHashicorpServer(
  url: string,
  get: HttpGet,
  getTrusted: HttpGet,
): Promise<HashicorpStatus | undefined> {
  const name = await identifyProgram(get);
  if (name === undefined || name === 'etcd') return undefined;
  const address = quoteShellArg(url);
  const buildStatus = (state: string, ...commands: string[]) => ({
    sentence: `${name} at ${url} ${state}.`,
    commands,
  });
  const statusExchange = await getTrusted(name === 'Vault' ? '/v1/sys/seal-status' : '/v1/status/leader');
  const json = statusExchange.type === 'answered' ? tryParseJsonBytes(statusExchange.body) : undefined;
  const failure =
    statusExchange.type === 'failed' ? `is in an unknown state: ${statusExchange.reason}` : undefined;
  if (name !== 'Vault') {
    // Even with `-stale`, Consul lists no peers if it has had no leader since it started.
    const consul = json === '' ? 'members' : 'operator raft list-peers -stale';
    const nomad = name === 'Consul' ? [] : [`nomad operator raft list-peers -stale -address=${address}`];
    return buildStatus(
      failure ?? describeReportedLeader(json),
      `consul ${consul} -http-addr=${address}`,
      ...nomad,
    );
  }
  const formatVaultCommand = (command: string) => `vault ${command} -address=${address}`;
  if (failure !== undefined) return buildStatus(failure, formatVaultCommand('status'));
  if (getField(json, 'initialized') === false)
    return buildStatus('is not initialized', formatVaultCommand('status'));
  if (getField(json, 'sealed') === true)
    return buildStatus(
      'is sealed',
      formatVaultCommand(getField(json, 'type') === 'shamir' ? 'operator unseal' : 'status'),
    );
  if (getField(json, 'storage_type') !== 'raft')
    return buildStatus('does not report Raft as its storage', formatVaultCommand('status'));
  const leaderExchange = await getTrusted('/v1/sys/leader');
  const leader =
    leaderExchange.type === 'answered'
      ? getField(tryParseJsonBytes(leaderExchange.body), 'leader_address')
      : undefined;
  return leader
    ? buildStatus(
        describeReportedLeader(leader),
        `${formatVaultCommand('operator raft list-peers')}   # needs a token, and a leader that runs`,
      )
    : buildStatus(describeReportedLeader(leader), formatVaultCommand('status'));
}

/** Describes the leader that a server reports, which may no longer be running. */
function describeReportedLeader(leader: unknown): string {
  if (leader === '') return 'knows no leader';
  const isAddress = typeof leader === 'string' && /^[!-~]+$/.test(leader);
  return isAddress ? `names ${leader} as its last known leader` : 'does not tell who leads';
}
