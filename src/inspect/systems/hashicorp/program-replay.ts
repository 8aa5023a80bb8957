import type { LogEntry } from '../foreign-entry.ts';
import type { ForeignEffect, ForeignItem, ForeignReplay, ForeignReplayOptions } from '../foreign-replay.ts';
import { decodeConsulRequest } from './consul/describe-command.ts';
import { ConsulReplay } from './consul/replay.ts';
import { KeyReplay } from './key-replay.ts';

/** The replays that were initialized from a snapshot. */
interface RestoredReplays {
  readonly consul: ConsulReplay | undefined;
  readonly keys: KeyReplay;
}

/**
 * Replays the log of any program built on hashicorp/raft. Consul's requests go to `ConsulReplay`, and all other
 * entries to `KeyReplay`.
 */
export class ProgramReplay implements ForeignReplay {
  readonly #options: ForeignReplayOptions;
  readonly #keyReplay: KeyReplay;
  #consulReplay: ConsulReplay | undefined;

  constructor(options: ForeignReplayOptions, restored?: RestoredReplays) {
    this.#options = options;
    this.#keyReplay = restored?.keys ?? new KeyReplay(options);
    this.#consulReplay = restored?.consul;
  }

  apply(entry: LogEntry): ForeignEffect {
    const payload = entry.foreign?.payload;
    // For a command that is split across entries, `whole` is the reassembled command in the last one, and null before
    // it.
    const data = payload?.whole === undefined ? entry.command : payload.whole;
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
