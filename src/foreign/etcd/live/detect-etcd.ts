// Detects which program listens at the given addresses: etcd, one of our own nodes, or Consul, Nomad or Vault.

import { identifyProgram } from '../../../client/node-probe.ts';
import { HTTP2_ONLY_CODE } from '../../../client/transport/http-request.ts';
import { decodeUtf8 } from '../../../lib/bytes.ts';
import { RaftError } from '../../../lib/errors.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { getField, tryParseJsonBytes } from '../../../net/http/json.ts';
import { isHandshakeReset, MemberClient, type MemberTlsOptions } from './member-client.ts';
import { parsePrometheusText } from './metrics.ts';
import { ETCD_REQUESTS } from './requests.ts';

const PROBE_TIMEOUT_MS = 1_000;

/** etcd's registered port. If no address responds, the port is the only hint that the program is etcd. */
const ETCD_PORT = '2379';

/** Without `?stale`, Nomad waits five seconds for a leader. */
const STATUS_PATHS = { Consul: '/v1/status/leader', Nomad: '/v1/status/leader?stale', Vault: '/v1/sys/seal-status' };

/** What Consul, Nomad or Vault reports about itself without a token, and the commands of its CLI that show more. */
interface HashicorpStatus {
  readonly description: string;
  readonly commands: readonly string[];
}

/**
 * Returns the URLs to use if etcd responds at one of them, or if nothing responds and all use etcd's port. Otherwise
 * returns undefined. The first conclusive response decides, because all members run the same program.
 *
 * Throws `not-permitted` if the server requires a client certificate and none was given, `unreachable` if it speaks
 * only gRPC, and `unsupported` if only Consul, Nomad or Vault respond. That error describes each server's state.
 */
export async function detectEtcd(
  urls: readonly string[],
  tls: MemberTlsOptions,
): Promise<readonly string[] | undefined> {
  // Skip certificate verification: the program's name is not a secret, and the CA may not be known yet.
  const unverifiedClient = new MemberClient({ ...tls, rejectUnauthorized: false });
  let hasResponse = false;
  let grpcUrl: string | undefined;
  let plainUrl: string | undefined;
  const verifyingClient = new MemberClient(tls);
  const hashicorpStatuses = new Map<string, HashicorpStatus>();
  const refusedUrls = new Set<string>();
  const probes = urls.map(async (url) => {
    const firstResult = await probeVersion(unverifiedClient, url);
    // etcd closes a plain HTTP connection to a TLS port without a response, whereas our own nodes respond.
    const needsHttps = firstResult === 'closed' && url.startsWith('http:');
    const probeResult = needsHttps ? await probeVersion(unverifiedClient, toHttpsUrl(url)) : firstResult;
    // With TLS 1.3, a server that requires a client certificate accepts the connection, and then closes it.
    if (probeResult === 'closed' && tls.cert === undefined) return 'certificate' as const;
    if (probeResult === 'reset' && (await probeVersion(unverifiedClient, toHttpUrl(url))) === 'etcd') plainUrl = url;
    if (probeResult === 'refused') refusedUrls.add(url);
    else hasResponse ||= probeResult !== undefined;
    if (probeResult === 'grpc') grpcUrl = url;
    if (probeResult === 'other') {
      const status = await probeHashicorpServer(needsHttps ? toHttpsUrl(url) : url, unverifiedClient, verifyingClient);
      if (status !== undefined) hashicorpStatuses.set(url, status);
    }
    if (probeResult === 'node') return probeResult;
    if (probeResult === 'etcd') return needsHttps ? urls.map(toHttpsUrl) : urls;
    // Reject an inconclusive probe, so that `Promise.any` waits for another address.
    throw new Error('no answer');
  });
  const detected = await Promise.any(probes).catch(() => undefined);
  unverifiedClient.close();
  verifyingClient.close();
  if (detected === 'node') return undefined;
  if (detected === undefined && hashicorpStatuses.size > 0)
    throw createUnsupportedProgramError(urls, hashicorpStatuses, refusedUrls);
  if (detected === undefined && grpcUrl !== undefined)
    throw new RaftError('unreachable', `${grpcUrl} answers only gRPC, as etcd does with --listen-client-http-urls.`, {
      suggestions: ['Use the addresses that etcd has in that flag, or in --listen-metrics-urls.'],
    });
  // Do not fall back to http: the user expects encryption, and may be about to send a password.
  if (detected === undefined && plainUrl !== undefined)
    throw new RaftError('not-permitted', `The etcd at ${plainUrl} does not use TLS.`, {
      suggestions: [suggest('status', [{ server: urls.map(toHttpUrl).join(',') }])],
    });
  if (!hasResponse && detected === undefined && urls.every((url) => new URL(url).port === ETCD_PORT)) return urls;
  if (detected !== 'certificate') return detected;
  throw new RaftError(
    'not-permitted',
    `${urls.map(toHttpsUrl).join(', ')} ${urls.length === 1 ? 'asks' : 'ask'} for a client certificate.`,
    { suggestions: ['For etcd: --cacert FILE --cert FILE --key FILE. Otherwise: --tls FILE'] },
  );
}

function createUnsupportedProgramError(
  urls: readonly string[],
  hashicorpStatuses: ReadonlyMap<string, HashicorpStatus>,
  refusedUrls: ReadonlySet<string>,
): RaftError {
  const describeMissing = (url: string) =>
    refusedUrls.has(url) ? `Nothing is listening at ${url}.` : `The state of ${url} is unknown.`;
  const descriptions = urls.map((url) => hashicorpStatuses.get(url)?.description ?? describeMissing(url));
  return new RaftError('unsupported', `${descriptions.join(' ')} raft has no live diagnosis for this program.`, {
    suggestions: urls.flatMap((url) => hashicorpStatuses.get(url)?.commands ?? []),
  });
}

/**
 * What responds at an address. `node`: any JSON that is not etcd's, as from our own nodes. `other`: a response that
 * is not JSON. `grpc`: the server speaks only HTTP/2. `closed`: it closed the connection after the request.
 * `reset`: it closed the connection during the TLS handshake.
 */
type Responder = 'etcd' | 'node' | 'other' | 'grpc' | 'closed' | 'reset' | 'refused';

/** Identifies the program by `/version`. Returns undefined if nothing responds. */
async function probeVersion(client: MemberClient, url: string): Promise<Responder | undefined> {
  const exchange = await client.send(url, ETCD_REQUESTS.version, { timeoutMs: PROBE_TIMEOUT_MS });
  if (exchange.type === 'answered') {
    const json = tryParseJsonBytes(exchange.body);
    if (json !== undefined) return getField(json, 'etcdserver') === undefined ? 'node' : 'etcd';
    // An address from `--listen-metrics-urls` does not serve `/version`.
    const metrics = await client.send(url, ETCD_REQUESTS.metrics, { timeoutMs: PROBE_TIMEOUT_MS });
    if (metrics.type === 'failed') return undefined;
    return parsePrometheusText(decodeUtf8(metrics.body)) === undefined ? 'other' : 'etcd';
  }
  if (exchange.code === HTTP2_ONLY_CODE) return 'grpc';
  if (exchange.code === 'ECONNREFUSED') return 'refused';
  if (isHandshakeReset(url, exchange)) return 'reset';
  return exchange.sent && exchange.cause === 'connection' ? 'closed' : undefined;
}

function toHttpUrl(url: string): string {
  return url.replace(/^https:/, 'http:');
}

function toHttpsUrl(url: string): string {
  return url.replace(/^http:/, 'https:');
}

/** Probes for Consul, Nomad or Vault. Only the program's name is read through `unverifiedClient`. */
async function probeHashicorpServer(
  url: string,
  unverifiedClient: MemberClient,
  verifyingClient: MemberClient,
): Promise<HashicorpStatus | undefined> {
  const get = (path: string, client = verifyingClient) =>
    client.send(url, { ...ETCD_REQUESTS.version, path }, { timeoutMs: PROBE_TIMEOUT_MS });
  const program = await identifyProgram((path) => get(path, unverifiedClient));
  if (program === undefined || program === 'etcd') return undefined;
  const address = quoteShellArg(url);
  const buildStatus = (state: string, ...commands: string[]) => ({
    description: `${program} at ${url} ${state}.`,
    commands,
  });
  const statusExchange = await get(STATUS_PATHS[program]);
  const json = statusExchange.type === 'answered' ? tryParseJsonBytes(statusExchange.body) : undefined;
  const unknownStateText =
    statusExchange.type === 'failed' ? `is in an unknown state: ${statusExchange.reason}` : undefined;
  if (program !== 'Vault') {
    // `json` is the leader's address, or empty without a leader. Even with `-stale`, Consul lists no peers if it has
    // had no leader since it started.
    const consulSubcommand = json === '' ? 'members' : 'operator raft list-peers -stale';
    const command =
      program === 'Nomad'
        ? `nomad operator raft list-peers -stale -address=${address}`
        : `consul ${consulSubcommand} -http-addr=${address}`;
    return buildStatus(unknownStateText ?? describeReportedLeader(json), command);
  }
  const formatVaultCommand = (command: string) => `vault ${command} -address=${address}`;
  if (unknownStateText !== undefined) return buildStatus(unknownStateText, formatVaultCommand('status'));
  if (getField(json, 'initialized') === false) return buildStatus('is not initialized', formatVaultCommand('status'));
  const sealCommand = getField(json, 'type') === 'shamir' ? 'operator unseal' : 'status';
  if (getField(json, 'sealed') === true) return buildStatus('is sealed', formatVaultCommand(sealCommand));
  if (getField(json, 'storage_type') !== 'raft')
    return buildStatus('does not report Raft as its storage', formatVaultCommand('status'));
  const leaderExchange = await get('/v1/sys/leader');
  const leader =
    leaderExchange.type === 'answered' ? getField(tryParseJsonBytes(leaderExchange.body), 'leader_address') : undefined;
  const listPeers = `${formatVaultCommand('operator raft list-peers')}   # needs a token and a running leader`;
  return buildStatus(describeReportedLeader(leader), leader ? listPeers : formatVaultCommand('status'));
}

/** Describes the leader that a server reports, which may no longer be running. */
function describeReportedLeader(leader: unknown): string {
  if (leader === '') return 'has no leader';
  const isAddress = typeof leader === 'string' && /^[!-~]+$/.test(leader);
  return isAddress ? `names ${leader} as its last known leader` : 'does not report a leader';
}
