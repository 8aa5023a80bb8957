import type { Hello } from '../../../raft/ports.ts';
import { isDataLoss } from '../../../raft/transport/admission.ts';
import type { Wire, WireMessage, WireReply } from '../../../raft/transport/wire.ts';
import type { Tap } from '../taps.ts';

type Receive = (parcel: WireMessage, reply: (reply: WireReply) => void) => void;

/**
 * Stands between the transport of one process and the network. It shows the taps each finding of a loss that arrives. With the old
 * rules, it makes the process look to its peers like 0.2.0, which knows neither `atStart` nor `isOutdated`, and ignores a loss
 * that it is told of without having asked.
 */
export class HelloFilter {
  readonly #run: string;
  readonly #hasOldRules: boolean;
  readonly #taps: () => readonly Tap[];
  /** A connection sends a hello again whenever it is another object. */
  readonly #stripped = new WeakMap<Hello, Hello>();

  constructor(run: string, hasOldRules: boolean, taps: () => readonly Tap[]) {
    this.#run = run;
    this.#hasOldRules = hasOldRules;
    this.#taps = taps;
  }

  wrapWire(wire: Wire): Wire {
    return {
      retain: (addresses) => wire.retain(addresses),
      stop: () => wire.stop(),
      send: (to, parcel, answered) =>
        wire.send(to, this.#strip(parcel), (reply) => {
          if (reply.type === 'refused' && isDataLoss(reply.problem))
            for (const tap of this.#taps()) tap.told?.(reply.hello.id, reply.problem);
          answered(this.#strip(reply));
        }),
    };
  }

  wrapReceive(receive: Receive): Receive {
    return (parcel, reply) => {
      const { comparison, ...hello } = parcel.hello;
      const isLoss = comparison?.run === this.#run && isDataLoss(comparison.finding);
      if (isLoss && !this.#hasOldRules)
        for (const tap of this.#taps()) tap.told?.(hello.id, comparison.finding);
      const passed = isLoss && this.#hasOldRules ? { ...parcel, hello } : parcel;
      receive(this.#strip(passed), (own) => reply(this.#strip(own)));
    };
  }

  #strip<Message extends WireMessage | WireReply>(message: Message): Message {
    if (!this.#hasOldRules || message.hello === undefined) return message;
    const { atStart: _atStart, isOutdated: _isOutdated, ...old } = message.hello;
    const hello = this.#stripped.get(message.hello) ?? old;
    this.#stripped.set(message.hello, hello);
    return { ...message, hello };
  }
}
