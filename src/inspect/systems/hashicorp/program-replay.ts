import type { LogEntry } from '../foreign-entry.ts';
import type { ForeignEffect, ForeignItem, ForeignReplay, ReplayStart } from '../foreign-replay.ts';
import { ConsulReplay } from './consul/replay.ts';
import { consulRequest } from './consul/words.ts';
import { KeyReplay } from './replay.ts';

/** What was saved of a program. */
interface Saved {
  readonly consul: ConsulReplay | undefined;
  readonly keys: KeyReplay;
}

/** Carries out the commands of a program on hashicorp/raft. Its entries show which one it is. */
export class ProgramReplay implements ForeignReplay {
  readonly #start: ReplayStart;
  readonly #keys: KeyReplay;
  #consul: ConsulReplay | undefined;

  constructor(start: ReplayStart, saved?: Saved) {
    this.#start = start;
    this.#keys = saved?.keys ?? new KeyReplay(start);
    this.#consul = saved?.consul;
  }

  apply(entry: LogEntry): ForeignEffect {
    const payload = entry.foreign?.payload;
    const data = payload?.whole === undefined ? entry.command : payload.whole;
    const request = payload?.shownKind === 'command' && data !== null ? consulRequest(data) : undefined;
    if (request === undefined) return this.#keys.apply(entry);
    this.#consul ??= new ConsulReplay(this.#start);
    const effect = this.#consul.apply(request, entry.index);
    const timeMs = payload?.timeMs;
    return timeMs === undefined ? effect : { ...effect, time: { timeMs, is: 'exact' } };
  }

  items(): Iterable<ForeignItem> {
    return this.#consul?.items() ?? this.#keys.items();
  }
}
