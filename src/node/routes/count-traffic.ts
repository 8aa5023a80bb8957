import { BATCH_CALLS, BATCH_OUTCOMES, SEND_ALONE_STATUS } from '../../client/protocol/call-batch.ts';
import { toBytes } from '../../lib/bytes.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { isSmall } from '../../net/http/large-responses.ts';
import type { AnyRoute, Route, StreamRoute } from '../../net/http/route.ts';
import type { CallerRequest } from './caller-options.ts';
import type { CallKind, TrafficTable } from './traffic-table.ts';

/** Returns a route that also records its reads or writes in `table`: each call of a batch, and a watch as one read. */
export function countTraffic(route: AnyRoute, table: TrafficTable): AnyRoute {
  if ('handleStream' in route) return countSeries(route, table);
  const { cost } = route;
  return cost.kind === 'control' ? route : countCalls(route, `${cost.kind}s`, cost.isBatch === true, table);
}

/** Returns undefined for a forwarded request, which the forwarding node has counted. */
function findClientName({ sender: { isForwarded, caller, name } }: CallerRequest): string | undefined {
  return isForwarded && (caller === undefined || caller.role === 'peer') ? undefined : name;
}

function countCalls(route: Route, kind: CallKind, isBatch: boolean, table: TrafficTable): Route {
  // The server may discard a large response for lack of memory, and run its request again.
  const largeReads = new WeakSet<object>();
  // Not `async`, which would allocate several hundred bytes more for each request.
  const handle: Route['handle'] = (request) => {
    const name = findClientName(request);
    if (name === undefined || largeReads.has(request)) return route.handle(request);
    const calls = isBatch ? BATCH_CALLS.count(request.body) : 1;
    const countFailure = (error: unknown): never => {
      table.addPending(name, -calls);
      table.record(name, kind, calls, request.body.length);
      table.recordError(error);
      throw error;
    };
    table.addPending(name, calls);
    try {
      return Promise.resolve(route.handle(request)).then((response) => {
        table.addPending(name, -calls);
        const body = 'body' in response ? response.body : '';
        if (!isSmall(body)) largeReads.add(request);
        const answered = isBatch ? countOutcomes(toBytes(body), calls, table) : calls;
        table.record(name, kind, answered, request.body.length + Buffer.byteLength(body));
        if ('body' in response) return response;
        const record = (chunk: string | Uint8Array) => table.record(name, kind, 0, Buffer.byteLength(chunk));
        return { ...response, chunks: tap(response.chunks, record) };
      }, countFailure);
    } catch (error) {
      return countFailure(error);
    }
  };
  return { ...route, handle };
}

/** Records the refusals in a batch, and returns the number of calls that the client need not send again alone. */
function countOutcomes(outcomes: Uint8Array, calls: number, table: TrafficTable): number {
  if (BATCH_OUTCOMES.count(outcomes, 200) === calls) return calls;
  for (const { status, body } of BATCH_OUTCOMES.decode(outcomes) ?? [])
    if (status !== 200) table.recordError(getField(tryParseJsonBytes(body), 'error'));
  return calls - BATCH_OUTCOMES.count(outcomes, SEND_ALONE_STATUS);
}

/** The response to a series has one line for each command. */
function countSeries(route: StreamRoute, table: TrafficTable): StreamRoute {
  const handleStream: StreamRoute['handleStream'] = (request) => {
    const name = findClientName(request);
    if (name === undefined) return route.handleStream(request);
    const { sender, headers, query, signal } = request;
    const chunks = tap(request.chunks, ({ length }) => table.record(name, 'writes', 0, length));
    const response = route.handleStream({ sender, headers, query, signal, chunks });
    const record = (chunk: string | Uint8Array) =>
      table.record(name, 'writes', chunk.toString().split('\n').length - 1, Buffer.byteLength(chunk));
    return { ...response, chunks: tap(response.chunks, record) };
  };
  return { ...route, handleStream };
}

async function* tap<Chunk>(chunks: AsyncIterable<Chunk> | Iterable<Chunk>, onChunk: (chunk: Chunk) => void) {
  for await (const chunk of chunks) {
    onChunk(chunk);
    yield chunk;
  }
}
