import { parseCommandResponse } from '../../../client/protocol/command-headers.ts';
import { CallBatcher } from '../../../client/transport/call-batcher.ts';
import { toBytes } from '../../../lib/bytes.ts';
import { toRaftError } from '../../../lib/errors.ts';
import { parseErrorBody } from '../../../net/http/error-body.ts';
import type { ExchangeResult } from '../../../net/http/exchange.ts';
import { buildErrorResponse } from '../../../net/http/route.ts';
import type { SessionPlace } from '../../../raft/model/session-command.ts';
import { type CommandResult, LOCAL } from '../../../raft/service.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';
import { sendToNode } from '../world/client-requests.ts';
import { serveRequest } from './forward.ts';

/** Concurrent calls to one node. */
export interface SimBatch {
  readonly node: SimNode | undefined;
  /** The batch's first sequence number. The cluster may discard its cached responses only below this number. */
  readonly acknowledgedBelow: number;
  command(command: Uint8Array, place: SessionPlace): Promise<CommandResult>;
  query(query: Uint8Array): Promise<Uint8Array>;
}

/** Makes the calls as the node's own program does. */
export function createLocalBatch(
  cluster: SimCluster,
  node: SimNode | undefined,
  timeoutMs: number,
  acknowledgedBelow: number,
): SimBatch {
  return {
    node,
    acknowledgedBelow,
    command: (command, place) =>
      sendToNode(cluster, node, timeoutMs, async (server) => server[LOCAL].command(command, { place })),
    query: (query) => sendToNode(cluster, node, timeoutMs, async (server) => server[LOCAL].query(query, {})),
  };
}

/** Sends the calls as a client does, through the production code that batches and serves them. */
export class RemoteBatch implements SimBatch {
  readonly node: SimNode | undefined;
  readonly acknowledgedBelow: number;
  readonly #batcher: CallBatcher;
  readonly #timeoutMs: number;

  constructor(cluster: SimCluster, node: SimNode | undefined, timeoutMs: number, acknowledgedBelow: number) {
    this.node = node;
    this.acknowledgedBelow = acknowledgedBelow;
    this.#timeoutMs = timeoutMs;
    this.#batcher = new CallBatcher(
      (_, request) =>
        sendToNode(cluster, node, timeoutMs, (server) =>
          serveRequest(server, cluster.id, { headers: {}, ...request }),
        ).catch(toErrorResult),
      cluster.clock,
    );
  }

  async command(command: Uint8Array, place: SessionPlace): Promise<CommandResult> {
    const { headers, body } = await this.#send(command, place);
    return parseCommandResponse(headers, body);
  }

  async query(query: Uint8Array): Promise<Uint8Array> {
    return (await this.#send(query, undefined)).body;
  }

  async #send(body: Uint8Array, place: SessionPlace | undefined) {
    const result = await this.#batcher.send(
      { server: '', body, place, timeoutMs: this.#timeoutMs, signal: undefined },
      /* isRetry */ false,
    );
    if (result.type === 'failed') throw new Error(result.reason);
    if (result.status !== 200) throw parseErrorBody(result.body);
    return result;
  }
}

function toErrorResult(error: unknown): ExchangeResult {
  const { status, body } = buildErrorResponse(toRaftError(error));
  return { type: 'answered', status, headers: {}, body: toBytes(body) };
}
