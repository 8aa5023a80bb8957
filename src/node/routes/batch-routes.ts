import {
  BATCH_CALLS,
  BATCH_OUTCOMES,
  type BatchCall,
  type BatchOutcome,
  SEND_ALONE_STATUS,
} from '../../client/protocol/call-batch.ts';
import { requireSessionHeaders, unwrapMachineError } from '../../client/protocol/command-headers.ts';
import { EMPTY_BYTES, toBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { CALL_BATCH_CALLS_MAX, CALL_BATCH_RESPONSE_BYTES_MAX, SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { PATHS } from '../../net/http/paths.ts';
import { buildErrorResponse, type FastPathRequest, type FastPathRoute } from '../../net/http/route.ts';
import type { Role } from '../../net/tls/roles.ts';
import { type QueryOptions, type RaftService, SENDER } from '../../raft/service.ts';

type RunCall = (call: BatchCall) => Promise<BatchOutcome>;

/** Tells the client to resend the query in a request of its own. */
const SEND_ALONE_OUTCOME: BatchOutcome = { status: SEND_ALONE_STATUS, index: 0, term: 0, body: EMPTY_BYTES };

/** Creates the routes for batches of commands or queries. Each call of a batch succeeds or fails independently. */
export function createBatchRoutes(
  service: RaftService,
  toOptions: (request: FastPathRequest) => QueryOptions,
): readonly FastPathRoute[] {
  return [
    createBatchRoute(PATHS.commandBatch, 'write', (request) => {
      const options = toOptions(request);
      const place = requireSessionHeaders(request.headers);
      return ({ sequence, body }) =>
        service.command(body, { place: { ...place, sequence }, ...options }).then(
          ({ index, term, response }) => ({ status: 200, index, term, body: response }),
          (error: unknown) => toErrorOutcome(unwrapMachineError(error)),
        );
    }),
    createBatchRoute(PATHS.queryBatch, 'read', (request) => {
      const caller = toOptions(request);
      const options = { ...caller, [SENDER]: { ...caller[SENDER], batch: { bytes: 0, computeMs: 0 } } };
      let responseBytes = 0;
      return ({ body }) =>
        service.query(body, 'linearizable', options).then(
          (response) => {
            responseBytes += response.length;
            const fits = responseBytes <= CALL_BATCH_RESPONSE_BYTES_MAX;
            return fits ? { status: 200, index: 0, term: 0, body: response } : SEND_ALONE_OUTCOME;
          },
          // The batch is full, or the error is unexpected: the route for single queries logs it and hides its details.
          (error: unknown) => (error instanceof RaftError ? toErrorOutcome(error) : SEND_ALONE_OUTCOME),
        );
    }),
  ];
}

/** `prepare` returns the function that runs each call. If `prepare` throws, the batch fails before any call runs. */
function createBatchRoute(path: string, role: Role, prepare: (request: FastPathRequest) => RunCall): FastPathRoute {
  return {
    method: 'POST',
    isFrequent: true,
    path,
    role,
    bodyBytesMax: SMALL_BODY_BYTES_MAX,
    handle: async (request) => {
      const runCall = prepare(request);
      const calls = BATCH_CALLS.decode(request.body);
      if (calls === undefined) throw new RaftError('bad-request', 'The last call of the batch is incomplete.');
      if (calls.length > CALL_BATCH_CALLS_MAX)
        throw new RaftError(
          'bad-request',
          `A batch can have at most ${CALL_BATCH_CALLS_MAX} calls, but this one has ${calls.length}.`,
        );
      const body = BATCH_OUTCOMES.encode(await Promise.all(calls.map(runCall)));
      return { status: 200, contentType: 'application/octet-stream', body };
    },
  };
}

function toErrorOutcome(error: RaftError): BatchOutcome {
  const { status, body } = buildErrorResponse(error);
  return { status, index: 0, term: 0, body: toBytes(body) };
}
