import { HTTP2_ONLY_CODE } from '../../client/http-call.ts';
import { classifyProbeFailure } from '../../client/node-probe.ts';
import { decodeUtf8 } from '../../lib/bytes.ts';
import { withoutScheme } from '../../lib/node-url.ts';
import type { ExchangeResult } from '../../net/http/exchange.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { clockReading } from '../health/clock-reading.ts';
import type { ProbeFailure } from '../health/observation.ts';
import { alarmsIn, memberListIn, statusIn } from './answers.ts';
import type { MemberClient } from './member-client.ts';
import { gaugeOf, metricsIn, type Reading } from './metrics.ts';
import type { DataHash, MemberAnswer } from './observation.ts';
import { REQUESTS } from './requests.ts';

/** Readings of the last minute, and one from before it. */
const READINGS_MS = 65_000;

export interface AskOptions {
  readonly timeoutMs: number;
  readonly token?: string | undefined;
  /** Metrics cost a member ten times as much as its status. */
  readonly metricsAfterMs: number;
  /** In each round, every member is asked once for the hash of its data, if some are known to differ. */
  readonly hashRound: number;
}

/** What an address answers now, with what it answered before and need not be asked for again. */
export async function askMember(
  client: Pick<MemberClient, 'send' | 'validityOf'>,
  url: string,
  before: MemberAnswer | undefined,
  options: AskOptions,
): Promise<MemberAnswer> {
  const askedMs = performance.now();
  const first = await client.send(url, REQUESTS.status, options);
  if (first.type === 'failed')
    return { url, readings: [], failure: failureOf(url, first), members: before?.members };
  const status = first.status === 200 ? statusIn(tryParseJsonBytes(first.body)) : undefined;
  const isCorrupt = alarmsIn(status?.errors ?? []).some(({ type }) => type === 'CORRUPT');
  const isSame = before?.hash?.round === options.hashRound && before.status?.id === status?.id;
  const answer: MemberAnswer = {
    url,
    status,
    refusal: status === undefined ? refusalIn(first) : undefined,
    members: before?.members,
    alarms: before?.alarms,
    hash: isCorrupt && isSame ? before.hash : undefined,
    readings: before?.readings ?? [],
    validity: client.validityOf(url),
    clock: clockIn(first, askedMs),
  };
  const readMs = answer.readings.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY;
  if (askedMs - readMs < options.metricsAfterMs) return answer;
  const [members, metrics, health] = await Promise.all([
    client.send(url, REQUESTS.members, options),
    client.send(url, REQUESTS.metrics, options),
    status === undefined ? client.send(url, REQUESTS.health, options) : undefined,
  ]);
  const hash =
    isCorrupt && answer.hash === undefined ? await client.send(url, REQUESTS.hash, options) : undefined;
  return {
    ...answer,
    members: bodyOf(members, (body) => memberListIn(tryParseJsonBytes(body))) ?? answer.members,
    alarms: health?.type === 'answered' ? healthAlarms(health.body) : undefined,
    hash: hash === undefined ? answer.hash : { round: options.hashRound, ...bodyOf(hash, hashIn) },
    readings: withReading(
      answer.readings,
      bodyOf(metrics, (body) => metricsIn(decodeUtf8(body))),
      status?.term,
    ),
  };
}

/** Whether a member asks for a login, or for a new one, and can carry it out: that needs a leader. */
export function needsLogin({ refusal, readings }: MemberAnswer, token: string | undefined): boolean {
  const isAsked = refusal === INVALID_TOKEN || (refusal === ONLY_ROOT && token === undefined);
  return isAsked && gaugeOf(readings.at(-1)?.metrics, 'etcd_server_has_leader') !== 0;
}

/** Of this client. */
export const REFUSED_CERTIFICATE = 'it does not accept this certificate';

const INVALID_TOKEN = 'the login has ended';
/** Of members that want a login. */
export const ONLY_ROOT = 'it tells its status only to root (--user root)';

function bodyOf<T>(exchange: ExchangeResult, read: (body: Uint8Array) => T): T | undefined {
  return exchange.type === 'answered' && exchange.status === 200 ? read(exchange.body) : undefined;
}

function withReading(
  readings: readonly Reading[],
  metrics: Reading['metrics'] | undefined,
  term: number | undefined,
): readonly Reading[] {
  if (metrics === undefined) return readings;
  const atMs = performance.now();
  return [...readings.filter((reading) => atMs - reading.atMs < READINGS_MS), { atMs, metrics, term }];
}

function healthAlarms(body: Uint8Array): MemberAnswer['alarms'] {
  const reason = getField(tryParseJsonBytes(body), 'reason');
  return alarmsIn(typeof reason === 'string' ? [reason] : []);
}

function hashIn(body: Uint8Array): Omit<DataHash, 'round'> {
  const json = tryParseJsonBytes(body);
  const hash = getField(json, 'hash');
  return {
    value: typeof hash === 'number' ? hash : undefined,
    revision: String(getField(getField(json, 'header'), 'revision')),
  };
}

/** The `Date` of an answer has whole seconds. */
function clockIn(exchange: ExchangeResult, askedMs: number): MemberAnswer['clock'] {
  const atMs = exchange.type === 'answered' ? Date.parse(exchange.headers.date ?? '') : Number.NaN;
  if (Number.isNaN(atMs)) return undefined;
  const { aheadMs, errorMs } = clockReading(atMs + 500, askedMs, performance.now());
  return { aheadMs, errorMs: errorMs + 500 };
}

/** With TLS 1.3, a server refuses a client after the connection was made. */
function failureOf(url: string, exchange: Extract<ExchangeResult, { type: 'failed' }>): ProbeFailure {
  const { cause, code = '', sent } = exchange;
  if (/CERTIFICATE_REQUIRED|HANDSHAKE_FAILURE/.test(code))
    return { type: 'forbidden', reason: 'it asks for the certificate of a client (--cert, --key)' };
  if (/BAD_CERTIFICATE|UNKNOWN_CA|CERTIFICATE_(UNKNOWN|EXPIRED|REVOKED)/.test(code))
    return { type: 'forbidden', reason: REFUSED_CERTIFICATE };
  if (code === HTTP2_ONLY_CODE) {
    const reason = `${withoutScheme(url)} answers only gRPC: give the address in its --listen-client-http-urls`;
    return { type: 'unreachable', reason };
  }
  if (code.startsWith('HPE_'))
    return { type: 'unreachable', reason: `${withoutScheme(url)} is not for HTTP` };
  if (sent && cause === 'connection') {
    const hint = url.startsWith('http:') ? ', so it may need https://' : '';
    return { type: 'forbidden', reason: `it closes the connection${hint}` };
  }
  const { error: _, ...failure } = classifyProbeFailure(url, exchange);
  return failure;
}

/** Why a member that answers does not tell its status. `/metrics` may still have it. */
function refusalIn(exchange: Extract<ExchangeResult, { type: 'answered' }>): string {
  const text = decodeUtf8(exchange.body).slice(0, 500);
  if (/invalid auth token/.test(text)) return INVALID_TOKEN;
  if (/user name|user not found|permission denied/.test(text)) return ONLY_ROOT;
  if (/CommonName/.test(text)) return 'it does not tell its status to a certificate with a common name';
  if (/bad certificate|tls:/.test(text)) return 'its own certificate does not allow it to forward requests';
  return `its answer is ${exchange.status} at ${withoutScheme(exchange.headers.location ?? REQUESTS.status.path)}`;
}
