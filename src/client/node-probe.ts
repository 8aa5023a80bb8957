import { withoutScheme } from '../lib/node-url.ts';
import { HttpAgents } from '../net/http/agents.ts';
import { parseDenial, parseErrorBody } from '../net/http/error-body.ts';
import type { ExchangeResult } from '../net/http/exchange.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import { classifyTlsError } from '../net/http/tls-problem.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import type { Validity } from '../net/tls/validity.ts';
import type { ServiceStats } from '../raft/stats.ts';
import { httpCall } from './http-call.ts';
import { NO_REPORT, type NoReport, type PeerAnswer } from './protocol/peer-answer.ts';
import type { NodeReport } from './protocol/schema.ts';
import { notTrusted } from './response-outcome.ts';
import { nodeStatusIn } from './survey.ts';

/** A report has about 10 KB. */
const REPORT_BYTES_MAX = 4 * 1024 * 1024;

interface ProbeOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

/**
 * Asks nodes for their reports. Each request has a connection of its own: one that stays open works even if no other client
 * could connect any more, for example after a certificate has expired.
 */
export class NodeProbe {
  readonly #agents: HttpAgents;

  constructor(credentials: Credentials | undefined) {
    this.#agents = new HttpAgents({}, credentials);
  }

  /** Never rejects. */
  async ask(url: string, options: ProbeOptions): Promise<PeerAnswer> {
    const endMs = performance.now() + options.timeoutMs;
    const exchange = await this.#get(url, PATHS.stats, options);
    if (exchange.type === 'failed') return failureAt(url, exchange);
    const report = exchange.status === 200 ? reportIn(tryParseJsonBytes(exchange.body)) : undefined;
    if (report !== undefined) return { type: 'report', report };
    if (exchange.headers[HEADERS.firstRelease] !== undefined)
      return { type: 'incompatible', reason: 'it runs the first release' };
    const error = parseErrorBody(exchange.body);
    if (error?.code === 'not-permitted') {
      const denial = parseDenial(getField(tryParseJsonBytes(exchange.body), 'error'));
      return {
        type: 'forbidden',
        reason: error.message.replace(/\.$/, ''),
        error,
        ...(denial && { denial }),
      };
    }
    if (error !== undefined) return { type: 'starting', reason: 'it is reading its log' };
    const program = await nameProgram((path) =>
      this.#get(url, path, { ...options, timeoutMs: Math.max(1, endMs - performance.now()) }),
    );
    return { type: 'stranger', reason: `${program ?? 'another program'} answers at ${withoutScheme(url)}` };
  }

  /**
   * What the node at `url` gets from the member `id` when it asks for its report. Undefined if it does not tell: releases up
   * to d840308 cannot. Never rejects.
   */
  async askThrough(url: string, id: string, options: ProbeOptions): Promise<PeerAnswer | undefined> {
    const exchange = await this.#get(url, `${PATHS.peer}?id=${id}`, options);
    return exchange.type === 'answered' && exchange.status === 200
      ? answerIn(tryParseJsonBytes(exchange.body))
      : undefined;
  }

  close(): void {
    this.#agents.destroy();
  }

  #get(url: string, path: string, options: ProbeOptions): Promise<ExchangeResult> {
    const request = { method: 'GET', path, headers: {}, responseBytesMax: REPORT_BYTES_MAX } as const;
    return httpCall(this.#agents, url, { ...request, ...options });
  }
}

/** Why there is no answer at an address. */
export function failureAt(
  url: string,
  { cause, code, sent, reason, missing }: Extract<ExchangeResult, { type: 'failed' }>,
): NoReport {
  const address = withoutScheme(url);
  if (cause === 'certificate') {
    const tlsCause = classifyTlsError(code);
    const error = notTrusted(url, { reason, code });
    return { type: 'forbidden', reason, error, ...(tlsCause && { denial: { cause: tlsCause } }) };
  }
  // Its response is not HTTP.
  if (code?.startsWith('HPE_')) return { type: 'stranger', reason: `another program answers at ${address}` };
  const isSilent = sent || (cause === 'time' && missing === 'answer');
  if (isSilent)
    return { type: 'silent', reason: `it accepts connections at ${address}, but does not answer` };
  if (cause === 'time' && missing === 'address')
    return { type: 'unresolved', reason: `there is no answer about the name ${new URL(url).hostname}` };
  switch (code) {
    case 'ECONNREFUSED':
      return { type: 'refused', reason: `nothing listens at ${address}` };
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return { type: 'unresolved', reason: `the name ${new URL(url).hostname} is not known` };
    default:
      return { type: 'unreachable', reason: `there is no connection to ${address}` };
  }
}

function answerIn(json: unknown): PeerAnswer | undefined {
  const report = reportIn(getField(json, 'report'));
  if (report !== undefined) return { type: 'report', report };
  const type = NO_REPORT.find((each) => each === getField(json, 'type'));
  const reason = getField(json, 'reason');
  if (type === undefined || typeof reason !== 'string') return undefined;
  const denial = parseDenial(json);
  return { type, reason, ...(denial && { denial }) };
}

/** Checks the status field by field, but not the stats, which are only displayed. */
function reportIn(json: unknown): NodeReport | undefined {
  const status = nodeStatusIn(getField(json, 'status'));
  const stats = getField(json, 'stats');
  if (status === undefined || !isStats(stats)) return undefined;
  const certificate = validityIn(getField(json, 'certificate'));
  return { status, stats, ...(certificate === undefined ? {} : { certificate }) };
}

function validityIn(value: unknown): Validity | undefined {
  const [startsMs, endsMs] = [getField(value, 'startsMs'), getField(value, 'endsMs')];
  return typeof startsMs === 'number' && typeof endsMs === 'number' ? { startsMs, endsMs } : undefined;
}

function isStats(value: unknown): value is ServiceStats {
  return ['latencies', 'queues', 'peers', 'history', 'events'].every(
    (name) => getField(value, name) !== undefined,
  );
}

/** Sends a GET request for a path to one address. */
export type Get = (path: string) => Promise<ExchangeResult>;

/** Programs that often use the same ports. Each is identified by the response to one path. */
const PROGRAMS = [
  ['etcd', '/version', (json: unknown) => getField(json, 'etcdserver') !== undefined],
  ['Vault', '/v1/sys/seal-status', (json: unknown) => getField(json, 'sealed') !== undefined],
  // Only Consul has this path. It needs neither a token nor a leader.
  ['Consul', '/v1/catalog/datacenters', Array.isArray],
  ['Consul or Nomad', '/v1/status/leader', (json: unknown) => typeof json === 'string'],
] as const;

/** The name of the program at an address that is not a node, if it is a known one. */
export async function nameProgram(get: Get): Promise<(typeof PROGRAMS)[number][0] | undefined> {
  for (const [name, path, isTheirs] of PROGRAMS) {
    const exchange = await get(path);
    if (exchange.type === 'answered' && isTheirs(tryParseJsonBytes(exchange.body))) return name;
  }
  return undefined;
}
