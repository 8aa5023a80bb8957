import type { Hello } from '../../../raft/ports.ts';
import { isDataLoss } from '../../../raft/transport/admission.ts';
import type { Wire, WireMessage, WireReply } from '../../../raft/transport/wire.ts';
import type { Tap } from '../taps.ts';

type Receive = (parcel: WireMessage, reply: (reply: WireReply) => void) => void;

/**
 * Sits between a process's transport and the network, and reports to the taps whenever a peer says that this process
 * lost data. With `hasOldRules`, the process looks like release 0.2.0 to its peers: its hellos lack `atStart` and
 * `isOutdated`, and it ignores unsolicited reports of data loss.
 */
export class HelloFilter {
  readonly #runId: string;
  readonly #hasOldRules: boolean;
  readonly #getTaps: () => readonly Tap[];
  /** Cached, because a connection resends the hello whenever its object identity changes. */
  readonly #strippedHellos = new WeakMap<Hello, Hello>();

  constructor(runId: string, hasOldRules: boolean, getTaps: () => readonly Tap[]) {
    this.#runId = runId;
    this.#hasOldRules = hasOldRules;
    this.#getTaps = getTaps;
  }

  wrapWire(wire: Wire): Wire {
    return {
      retain: (addresses) => wire.retain(addresses),
      stop: () => wire.stop(),
      send: (to, parcel, onReply) =>
        wire.send(to, this.#stripNewFields(parcel), (reply) => {
          if (reply.type === 'refused' && isDataLoss(reply.problem))
            for (const tap of this.#getTaps()) tap.onDataLossReported?.(reply.hello.id, reply.problem);
          onReply(this.#stripNewFields(reply));
        }),
    };
  }

  wrapReceive(receive: Receive): Receive {
    return (parcel, reply) => {
      const { comparison, ...hello } = parcel.hello;
      const isLoss = comparison?.run === this.#runId && isDataLoss(comparison.finding);
      if (isLoss && !this.#hasOldRules)
        for (const tap of this.#getTaps()) tap.onDataLossReported?.(hello.id, comparison.finding);
      const passed = isLoss && this.#hasOldRules ? { ...parcel, hello } : parcel;
      receive(this.#stripNewFields(passed), (ownReply) => reply(this.#stripNewFields(ownReply)));
    };
  }

  #stripNewFields<Message extends WireMessage | WireReply>(message: Message): Message {
    if (!this.#hasOldRules || message.hello === undefined) return message;
    const { atStart: _atStart, isOutdated: _isOutdated, ...old } = message.hello;
    const hello = this.#strippedHellos.get(message.hello) ?? old;
    this.#strippedHellos.set(message.hello, hello);
    return { ...message, hello };
  }
}
