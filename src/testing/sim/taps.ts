import type { Finding } from '../../raft/core/inputs.ts';
import type { Envelope, Request, Response } from '../../raft/core/messages.ts';
import type { NodeId } from '../../raft/model/brands.ts';
import type { LogStore, OpenedStore, Transport } from '../../raft/ports.ts';

export type Batch = Parameters<LogStore['persist']>[0];

/** Sees what one process says to its disk and to its peers. */
export interface Tap {
  opened?(store: OpenedStore): void;
  writing?(batch: Batch): void;
  written?(batch: Batch): void;
  sent?(to: NodeId, envelope: Envelope<Request>): void;
  /** A request has arrived. `repeat` hands it to the node once more. The result is called with the node's response. */
  received?(request: Request, repeat: () => void): ((response: Response) => void) | undefined;
  /** A peer's finding that this process lacks data has arrived. */
  told?(by: NodeId, finding: Finding): void;
  answered?(from: NodeId, requestId: number, response: Response): void;
}

/** `taps` returns none once the process is dead. */
export function tapStore(opened: OpenedStore, taps: () => readonly Tap[]): OpenedStore {
  const { store } = opened;
  const persist = store.persist.bind(store);
  for (const tap of taps()) tap.opened?.(opened);
  store.persist = async (batch) => {
    for (const tap of taps()) tap.writing?.(batch);
    await persist(batch);
    for (const tap of taps()) tap.written?.(batch);
  };
  return opened;
}

export function tapTransport(transport: Required<Transport>, taps: () => readonly Tap[]): Transport {
  return {
    links: () => transport.links(),
    findDispute: (node) => transport.findDispute(node),
    stop: () => transport.stop(),
    send(to, envelope) {
      for (const tap of taps()) tap.sent?.(to, envelope);
      transport.send(to, envelope);
    },
    start(handlers) {
      const request: typeof handlers.request = (from, message, reply, isReachable) => {
        const repeat = () => request(from, message, () => {}, isReachable);
        const waiting = taps().map((tap) => tap.received?.(message, repeat));
        const respond = (response: Response): void => {
          if (taps().length > 0) for (const responded of waiting) responded?.(response);
          reply(response);
        };
        handlers.request(from, message, respond, isReachable);
      };
      transport.start({
        request,
        response(from, requestId, response) {
          for (const tap of taps()) tap.answered?.(from, requestId, response);
          handlers.response(from, requestId, response);
        },
        lost: handlers.lost.bind(handlers),
        progressed: handlers.progressed.bind(handlers),
        compared: handlers.compared.bind(handlers),
        mismatch: handlers.mismatch.bind(handlers),
      });
    },
  };
}
