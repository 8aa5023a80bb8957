// The rule for clients and forwarding nodes: a response that is not from a node of this cluster is not an answer.

import { RESPONSE_BYTES_MAX } from '../../lib/limits.ts';
import { parseErrorBody } from '../../net/http/error-body.ts';
import type { ExchangeRequest, ExchangeResult } from '../../net/http/exchange.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';

type Send = (request: ExchangeRequest) => Promise<ExchangeResult>;

interface SentRequest extends Pick<ExchangeRequest, 'path' | 'signal'> {
  /** How long a status request to the same address may take. */
  getRemainingMs(): number;
}

/** The client passes these responses on as bytes. It parses all others, and so recognizes another program's. */
const RAW_BODY_PATHS: readonly string[] = [PATHS.query, PATHS.snapshot, PATHS.log];
const RAW_BODY_CONTENT_TYPE = /^(text\/plain|application\/octet-stream)/;

/**
 * Returns `exchange`, or a failure if its response is not from a node of the cluster `clusterId` (of any cluster, if
 * that is undefined).
 *
 * The cluster header alone cannot decide. Starting nodes and most responses to a POST omit it, and a proxy may strip
 * it. So a response without it counts if it has a node's format. If the format proves nothing, `send` asks the same
 * address for its status.
 */
export function verifyResponse(
  clusterId: string | undefined,
  request: SentRequest,
  exchange: ExchangeResult,
  send: Send,
): ExchangeResult | Promise<ExchangeResult> {
  if (exchange.type === 'failed') return exchange;
  const { status, headers, body } = exchange;
  const responderId = headers[HEADERS.clusterId];
  const mismatch = findClusterMismatch(clusterId, responderId);
  if (mismatch !== undefined) return mismatch;

  if (status !== 200) {
    const error = hasSuggestions(body) ? parseErrorBody(body) : undefined;
    if (error === undefined) return createStrangerFailure(status);
    // The node closed the connection without reading the request. After a pause, its timer fires before it reads.
    if (status === 408)
      return { type: 'failed', sent: false, cause: 'time', reason: 'it did not read the request in time' };
    // This is how a node of another cluster rejects a request, but the code has other uses too.
    if (error.code !== 'configuration' || responderId !== undefined) return exchange;
    return fetchStatus(request, send).then((probe) => findClusterMismatch(clusterId, findClusterId(probe)) ?? exchange);
  }

  if (responderId !== undefined || headers[HEADERS.index] !== undefined) return exchange;
  if (request.path === PATHS.command || request.path === PATHS.sessionCommand) return createStrangerFailure(status);
  if (!RAW_BODY_PATHS.some((path) => request.path.startsWith(path))) return exchange;
  if (!RAW_BODY_CONTENT_TYPE.test(headers['content-type'] ?? '')) return createStrangerFailure(status);
  return fetchStatus(request, send).then((probe) => {
    if (probe.type === 'failed') return probe;
    const id = findClusterId(probe);
    return id === undefined ? createStrangerFailure(probe.status) : (findClusterMismatch(clusterId, id) ?? exchange);
  });
}

/** Many web services report errors with a code and a message. A node always adds a list of suggestions. */
function hasSuggestions(body: Uint8Array): boolean {
  return Array.isArray(getField(getField(tryParseJsonBytes(body), 'error'), 'suggestions'));
}

function fetchStatus({ getRemainingMs, signal }: SentRequest, send: Send): Promise<ExchangeResult> {
  const limits = { timeoutMs: Math.max(1, getRemainingMs()), responseBytesMax: RESPONSE_BYTES_MAX };
  return send({ method: 'GET', path: PATHS.status, headers: {}, signal, ...limits });
}

function findClusterId(exchange: ExchangeResult): unknown {
  if (exchange.type === 'failed') return undefined;
  return exchange.headers[HEADERS.clusterId] ?? getField(tryParseJsonBytes(exchange.body), 'clusterId');
}

/** A node of another cluster rejects a request without executing it, so the request counts as not sent. */
function findClusterMismatch(expectedId: string | undefined, id: unknown): ExchangeResult | undefined {
  if (expectedId === undefined || id === undefined || id === expectedId) return undefined;
  return { type: 'failed', sent: false, cause: 'cluster', reason: `it belongs to cluster ${String(id)}` };
}

/** The request counts as sent, because a proxy may have passed it on before it responded. */
function createStrangerFailure(status: number): ExchangeResult {
  const reason = `another program responded with HTTP status ${status}`;
  return { type: 'failed', sent: true, cause: 'stranger', reason, status };
}
