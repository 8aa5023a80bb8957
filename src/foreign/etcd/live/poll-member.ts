import { HTTP2_ONLY_CODE } from '../../../client/transport/http-request.ts';
import { classifyProbeFailure } from '../../../client/transport/response-outcome.ts';
import { decodeUtf8 } from '../../../lib/bytes.ts';
import { stripScheme } from '../../../lib/node-url.ts';
import type { ExchangeResult } from '../../../net/http/exchange.ts';
import { getField, tryParseJsonBytes } from '../../../net/http/json.ts';
import type { ProbeFailure } from '../../../operate/health/observation.ts';
import { estimateClockOffset } from '../../../operate/health/observation.ts';
import { isHandshakeReset, type MemberClient } from './member-client.ts';
import { getGauge, type MetricsReading, parsePrometheusText } from './metrics.ts';
import type { DataHash, MemberPollResult } from './observation.ts';
import { ETCD_REQUESTS } from './requests.ts';
import { type EtcdStatus, parseAlarms, parseEtcdStatus, parseMemberList } from './responses.ts';

/** How long readings (scrapes of `/metrics`) are retained: one minute, plus one earlier scrape. */
const READINGS_RETENTION_MS = 65_000;

export interface PollMemberOptions {
  readonly timeoutMs: number;
  readonly token?: string | undefined;
  /** Metrics younger than this are reused, because fetching them costs a member ten times as much as its status. */
  readonly metricsMaxAgeMs: number;
  /** Increases when the data may have changed. During a `CORRUPT` alarm, a new value refetches the data hash. */
  readonly hashGeneration: number;
}

/** Always fetches the status. Reuses the metrics, member list and hash from `previous` while they are fresh. */
export async function pollMember(
  client: Pick<MemberClient, 'send' | 'getCertificateValidity'>,
  url: string,
  previous: MemberPollResult | undefined,
  options: PollMemberOptions,
): Promise<MemberPollResult> {
  const sentAtMs = performance.now();
  const statusExchange = await client.send(url, ETCD_REQUESTS.status, options);
  if (statusExchange.type === 'failed')
    return { url, readings: [], failure: classifyRequestFailure(url, statusExchange), members: previous?.members };
  const status = statusExchange.status === 200 ? parseEtcdStatus(tryParseJsonBytes(statusExchange.body)) : undefined;
  const hasCorruptAlarm = parseAlarms(status?.errors ?? []).some(({ type }) => type === 'CORRUPT');
  const isHashCurrent = previous?.hash?.generation === options.hashGeneration && previous.status?.id === status?.id;
  const result: MemberPollResult = {
    url,
    status,
    isIdle: hasStayedIdle(previous?.status, status),
    refusal: status === undefined ? describeStatusRefusal(statusExchange) : undefined,
    members: previous?.members,
    alarms: previous?.alarms,
    hash: hasCorruptAlarm && isHashCurrent ? previous.hash : undefined,
    readings: previous?.readings ?? [],
    validity: client.getCertificateValidity(url),
    clock: estimateOffsetFromDate(statusExchange, sentAtMs),
  };
  const lastReadingAtMs = result.readings.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY;
  if (sentAtMs - lastReadingAtMs < options.metricsMaxAgeMs) return result;
  const [membersExchange, metricsExchange, healthExchange] = await Promise.all([
    client.send(url, ETCD_REQUESTS.members, options),
    client.send(url, ETCD_REQUESTS.metrics, options),
    status === undefined ? client.send(url, ETCD_REQUESTS.health, options) : undefined,
  ]);
  const hashExchange =
    hasCorruptAlarm && result.hash === undefined ? await client.send(url, ETCD_REQUESTS.hash, options) : undefined;
  return {
    ...result,
    members: parseBodyIfOk(membersExchange, (body) => parseMemberList(tryParseJsonBytes(body))) ?? result.members,
    alarms: healthExchange?.type === 'answered' ? parseHealthAlarms(healthExchange.body) : undefined,
    hash:
      hashExchange === undefined
        ? result.hash
        : { generation: options.hashGeneration, ...parseBodyIfOk(hashExchange, parseDataHash) },
    readings: appendReading(
      result.readings,
      parseBodyIfOk(metricsExchange, (body) => parsePrometheusText(decodeUtf8(body))),
      status?.term,
    ),
  };
}

/** etcd does not read the fields of a status atomically: under load, the revision can belong to another index. */
function hasStayedIdle(before: EtcdStatus | undefined, after: EtcdStatus | undefined): boolean {
  if (before === undefined || after === undefined || before.id !== after.id) return false;
  const indexes = new Set([before.appliedIndex, before.commitIndex, after.appliedIndex, after.commitIndex]);
  return indexes.size === 1 && before.revision === after.revision;
}

/** Whether the member withholds its status until a (new) login. False without a leader, as a login would fail. */
export function needsLogin({ refusal, readings }: MemberPollResult, token: string | undefined): boolean {
  const isLoginRequired =
    refusal === INVALID_TOKEN_REASON || (refusal === LOGIN_REQUIRED_REASON && token === undefined);
  return isLoginRequired && getGauge(readings.at(-1)?.metrics, 'etcd_server_has_leader') !== 0;
}

export const CERTIFICATE_REJECTED_REASON = 'it does not accept this certificate';

const INVALID_TOKEN_REASON = 'the login has expired';
export const LOGIN_REQUIRED_REASON = 'it reports its status only after a login (--user NAME)';

/** Since 3.5.32 and 3.6.12, etcd tells its status to any user. */
export const ROOT_ONLY_REASON = 'it reports its status only to root (--user root)';

export const NOT_FOUND_REASON = `it returns HTTP 404 at ${ETCD_REQUESTS.status.path}`;

function parseBodyIfOk<T>(exchange: ExchangeResult, parse: (body: Uint8Array) => T): T | undefined {
  return exchange.type === 'answered' && exchange.status === 200 ? parse(exchange.body) : undefined;
}

function appendReading(
  readings: readonly MetricsReading[],
  metrics: MetricsReading['metrics'] | undefined,
  term: number | undefined,
): readonly MetricsReading[] {
  if (metrics === undefined) return readings;
  const atMs = performance.now();
  return [...readings.filter((reading) => atMs - reading.atMs < READINGS_RETENTION_MS), { atMs, metrics, term }];
}

function parseHealthAlarms(body: Uint8Array): MemberPollResult['alarms'] {
  const reason = getField(tryParseJsonBytes(body), 'reason');
  return parseAlarms(typeof reason === 'string' ? [reason] : []);
}

function parseDataHash(body: Uint8Array): Omit<DataHash, 'generation'> {
  const json = tryParseJsonBytes(body);
  const hash = getField(json, 'hash');
  return {
    value: typeof hash === 'number' ? hash : undefined,
    revision: String(getField(getField(json, 'header'), 'revision')),
  };
}

/** The `Date` header is rounded down to a second, so add 500 ms to the time and to its margin of error. */
function estimateOffsetFromDate(exchange: ExchangeResult, sentAtMs: number): MemberPollResult['clock'] {
  const serverTimeMs = exchange.type === 'answered' ? Date.parse(exchange.headers.date ?? '') : Number.NaN;
  if (Number.isNaN(serverTimeMs)) return undefined;
  const { aheadMs, errorMs } = estimateClockOffset(serverTimeMs + 500, sentAtMs, performance.now());
  return { aheadMs, errorMs: errorMs + 500 };
}

function classifyRequestFailure(url: string, exchange: Extract<ExchangeResult, { type: 'failed' }>): ProbeFailure {
  const { cause, code = '', sent } = exchange;
  if (code.endsWith('CERTIFICATE_REQUIRED'))
    return { type: 'forbidden', reason: 'it requires a client certificate (--cert, --key)' };
  // TLS 1.2 has no alert of its own for a missing certificate.
  if (code.endsWith('HANDSHAKE_FAILURE'))
    return { type: 'forbidden', reason: `${exchange.reason}, so it may require a client certificate (--cert, --key)` };
  if (/BAD_CERTIFICATE|UNKNOWN_CA|CERTIFICATE_(UNKNOWN|EXPIRED|REVOKED)/.test(code))
    return { type: 'forbidden', reason: CERTIFICATE_REJECTED_REASON };
  if (code === HTTP2_ONLY_CODE) {
    const reason = `${stripScheme(url)} answers only gRPC: give the address in its --listen-client-http-urls`;
    return { type: 'unreachable', reason };
  }
  // `HPE_` codes come from Node's HTTP parser: the response is not HTTP.
  if (code.startsWith('HPE_')) return { type: 'unreachable', reason: `${stripScheme(url)} does not speak HTTP` };
  if (isHandshakeReset(url, exchange))
    return { type: 'unreachable', reason: 'it aborts the TLS handshake, so it may need http://' };
  // With TLS 1.3, a server rejects a client certificate by closing a connection that is already established.
  if (sent && cause === 'connection') {
    const hint = url.startsWith('http:') ? ', so it may need https://' : '';
    return { type: 'forbidden', reason: `it closes the connection${hint}` };
  }
  const { error: _, ...failure } = classifyProbeFailure(url, exchange);
  return failure;
}

/** Returns why a responding member withholds its status. Its `/metrics` may still be readable. */
function describeStatusRefusal(exchange: Extract<ExchangeResult, { type: 'answered' }>): string {
  const text = decodeUtf8(exchange.body).slice(0, 500);
  if (exchange.status === 404) return NOT_FOUND_REASON;
  if (/invalid auth token/.test(text)) return INVALID_TOKEN_REASON;
  if (/user name|user not found/.test(text)) return LOGIN_REQUIRED_REASON;
  if (/permission denied/.test(text)) return ROOT_ONLY_REASON;
  if (/CommonName/.test(text)) return 'it does not report its status to a certificate with a common name';
  if (/bad certificate|tls:/.test(text)) return 'its own certificate does not allow it to forward requests';
  return `it returns HTTP ${exchange.status} at ${stripScheme(exchange.headers.location ?? ETCD_REQUESTS.status.path)}`;
}
