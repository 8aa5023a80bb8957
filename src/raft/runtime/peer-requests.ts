import { RaftError, toRaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Outgoing } from '../core/effects.ts';
import type { Finding, FindingBasis } from '../core/inputs.ts';
import { isRequest, type Request, type Response } from '../core/messages.ts';
import type { CoreState } from '../core/state.ts';
import type { NodeId } from '../model/brands.ts';
import type { Hello, Transport, TransportHandlers } from '../ports.ts';
import type { ClusterLevel } from './cluster-level.ts';
import type { CoreDriver } from './core-driver.ts';
import type { SnapshotTransfer } from './maintenance/snapshot-transfer.ts';
import type { StateHashes } from './telemetry/state-hashes.ts';
import type { StatsRecorder } from './telemetry/stats-recorder.ts';

/** The maximum number of peer requests that wait for the core's response. */
const PENDING_REPLIES_MAX = 1_024;

export interface PeerRequestsParts {
  readonly core: CoreState;
  readonly driver: Pick<CoreDriver, 'enqueue'>;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly recorder: StatsRecorder;
  readonly snapshots: SnapshotTransfer;
  readonly stateHashes: Pick<StateHashes, 'compare'>;
  readonly clusterLevel: Pick<ClusterLevel, 'onHello'>;
  /** Reports that the node must stop. */
  onFailure(reason: RaftError): void;
}

/**
 * Passes messages between the core and the transport. An incoming request waits here for the core's response. It gets
 * an id that is unique on this server, because the senders' ids may collide.
 */
export class PeerRequests implements TransportHandlers {
  readonly #parts: PeerRequestsParts;
  readonly #replies = new Map<number, (response: Response) => void>();
  readonly #warnings = new Set<string>();
  #nextRequestId = 1;

  constructor(parts: PeerRequestsParts) {
    this.#parts = parts;
  }

  request(from: NodeId, message: Request, reply: (response: Response) => void, isReachable: boolean): void {
    const { driver, recorder, snapshots } = this.#parts;
    recorder.recordPeerMessage(from);
    // The sender treats a dropped request as lost.
    if (this.#replies.size >= PENDING_REPLIES_MAX) return;
    const requestId = this.#nextRequestId++;
    this.#replies.set(requestId, reply);
    const receive = (request: Request) =>
      driver.enqueue({ type: 'receive', from, requestId, message: request, isReachable });
    if (message.type !== 'installSnapshot') return receive(message);
    snapshots.storeChunk(message).then(receive, (thrown: unknown) => {
      const error = toRaftError(thrown);
      this.#replies.delete(requestId);
      if (error.code === 'unsupported') this.#parts.onFailure(error);
      else this.#warnOnce(`A snapshot from node ${from} could not be stored: ${error.message}`);
    });
  }

  response(from: NodeId, requestId: number, message: Response): void {
    this.#parts.recorder.recordPeerMessage(from, requestId);
    this.#parts.driver.enqueue({ type: 'receive', from, requestId, message });
  }

  lost(to: NodeId, requestId: number): void {
    this.#parts.recorder.recordRequestLost(requestId);
    this.#parts.driver.enqueue({ type: 'lost', to, requestId });
  }

  progressed(hello: Hello): void {
    this.#parts.recorder.recordHello(hello);
    this.#parts.clusterLevel.onHello(hello);
    this.#parts.stateHashes.compare(hello);
  }

  compared(by: NodeId, finding: Finding, basis?: FindingBasis): void {
    this.#parts.driver.enqueue({ type: 'compared', by, finding, ...basis });
  }

  mismatch(peer: NodeId, reason: string, kind: 'foreign' | 'outnumbered' | 'twin'): void {
    if (kind === 'twin') this.#parts.onFailure(createDuplicateNodeError(reason));
    else this.#reportOtherCluster(peer, reason, kind === 'outnumbered');
  }

  /** Sends a message from the core: a request to a peer, or the response to a peer's request. */
  send({ to, requestId, message, dataBytesMax }: Outgoing): void {
    if (isRequest(message)) {
      const { transport, recorder, snapshots } = this.#parts;
      recorder.recordRequestSent(requestId);
      if (message.type !== 'installSnapshot') return transport.send(to, { requestId, message });
      snapshots.loadChunk(message, dataBytesMax).then(
        (loaded) => transport.send(to, { requestId, message: loaded }),
        (error: unknown) => {
          this.#warnOnce(`A snapshot could not be sent to node ${to}: ${toRaftError(error).message}`);
          this.#parts.driver.enqueue({ type: 'lost', to, requestId });
        },
      );
      return;
    }
    const reply = this.#replies.get(requestId);
    this.#replies.delete(requestId);
    reply?.(message);
  }

  /**
   * Handles a peer that belongs to another cluster. A node with an empty log stops if it is probably the
   * misconfigured one. A node with entries only warns, because an outsider must not stop a healthy cluster.
   */
  #reportOtherCluster(peer: NodeId, reason: string, isOutnumbered: boolean): void {
    const { core, onFailure } = this.#parts;
    const error = new RaftError('configuration', `This node cannot work with node ${peer}: ${reason}.`, {
      suggestions: [
        'If one of them runs an older version, upgrade it.',
        'Otherwise give every node the same --peers and the same --cluster-id.',
      ],
    });
    if (isOutnumbered && core.log.lastIndex === 0) return onFailure(error);
    this.#warnOnce(error.message);
  }

  #warnOnce(warning: string): void {
    if (this.#warnings.has(warning) || this.#warnings.size >= MEMBERS_MAX) return;
    this.#warnings.add(warning);
    this.#parts.logger.warn(warning);
  }
}

function createDuplicateNodeError(reason: string): RaftError {
  return new RaftError('already-running', `This node cannot continue under its id: ${reason}.`, {
    suggestions: [
      'One of the two runs on a copy of the data, which must never be started: it could vote twice.',
      'If the copy is here, delete its directory. Otherwise stop the other process, and start this one again.',
    ],
  });
}
