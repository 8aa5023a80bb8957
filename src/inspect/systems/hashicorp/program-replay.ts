import type { KeyStateItem } from '../../replay/key-state.ts';
import type { LogEntry } from '../foreign-entry.ts';
import type { ForeignEffect, ForeignReplay, ForeignReplayOptions } from '../foreign-replay.ts';
import { decodeConsulRequest } from './consul/describe-command.ts';
import { ConsulReplay } from './consul/replay.ts';
import { KeyReplay } from './key-replay.ts';
import { findTransactionStart } from './vault/describe-command.ts';

/** Replays a hashicorp/raft log: Consul's requests with `ConsulReplay`, all others (Nomad, Vault) with `KeyReplay`. */
export class HashicorpReplay implements ForeignReplay {
  readonly #options: ForeignReplayOptions;
  readonly keyReplay: KeyReplay;
  /** Undefined until an entry or a snapshot shows that the log is Consul's. */
  consulReplay: ConsulReplay | undefined;

  constructor(options: ForeignReplayOptions) {
    this.#options = options;
    this.keyReplay = new KeyReplay(options);
  }

  apply(entry: LogEntry): ForeignEffect {
    const payload = entry.foreign?.payload;
    // If a command is split across entries, `completeCommand` is set in the last one and null in the others.
    const data = payload?.completeCommand === undefined ? entry.command : payload.completeCommand;
    const request = payload?.shownKind === 'command' && data !== null ? decodeConsulRequest(data) : undefined;
    const transactionStart = request === undefined && data !== null ? findTransactionStart(data) : undefined;
    const isUncertain = transactionStart !== undefined && transactionStart + 1n < entry.index;
    const effect =
      request === undefined
        ? this.keyReplay.apply(entry, isUncertain)
        : this.ensureConsulReplay().apply(request, entry.index);
    const timeMs = payload?.timeMs;
    return timeMs === undefined ? effect : { ...effect, time: { timeMs, precision: 'exact' } };
  }

  ensureConsulReplay(): ConsulReplay {
    this.consulReplay ??= new ConsulReplay(this.#options);
    return this.consulReplay;
  }

  listItems(): Iterable<KeyStateItem> {
    return this.consulReplay?.listItems() ?? this.keyReplay.listItems();
  }
}
