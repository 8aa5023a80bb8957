import type { LogEntry } from '../foreign-entry.ts';
import type { ForeignEffect, ForeignItem, ForeignReplay, ForeignReplayOptions } from '../foreign-replay.ts';
import { decodeConsulRequest } from './consul/describe-command.ts';
import { ConsulReplay } from './consul/replay.ts';
import { KeyReplay } from './key-replay.ts';

/** The replays that were initialized from a snapshot. */
interface RestoredReplays {
  readonly consulReplay: ConsulReplay | undefined;
  readonly keyReplay: KeyReplay;
}

/** Replays any hashicorp/raft log. Consul's requests go to `ConsulReplay`, and all other entries to `KeyReplay`. */
export class HashicorpReplay implements ForeignReplay {
  readonly #options: ForeignReplayOptions;
  readonly #keyReplay: KeyReplay;
  #consulReplay: ConsulReplay | undefined;

  constructor(options: ForeignReplayOptions, restored?: RestoredReplays) {
    this.#options = options;
    this.#keyReplay = restored?.keyReplay ?? new KeyReplay(options);
    this.#consulReplay = restored?.consulReplay;
  }

  apply(entry: LogEntry): ForeignEffect {
    const payload = entry.foreign?.payload;
    // If a command is split across entries, `completeCommand` is set in the last one and null in the others.
    const data = payload?.completeCommand === undefined ? entry.command : payload.completeCommand;
    const request = payload?.shownKind === 'command' && data !== null ? decodeConsulRequest(data) : undefined;
    if (request === undefined) return this.#keyReplay.apply(entry);
    this.#consulReplay ??= new ConsulReplay(this.#options);
    const effect = this.#consulReplay.apply(request, entry.index);
    const timeMs = payload?.timeMs;
    return timeMs === undefined ? effect : { ...effect, time: { timeMs, precision: 'exact' } };
  }

  listItems(): Iterable<ForeignItem> {
    return this.#consulReplay?.listItems() ?? this.#keyReplay.listItems();
  }
}
