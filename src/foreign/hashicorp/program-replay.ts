import type { LogEntry } from '../../inspect/model/foreign-entry.ts';
import type { ForeignEffect, ForeignReplay, ForeignReplayOptions } from '../../inspect/model/foreign-replay.ts';
import type { KeyStateItem, StateObject } from '../../inspect/model/key-state.ts';
import type { Tallies } from '../../inspect/model/tally.ts';
import { decodeConsulRequest } from './consul/describe-command.ts';
import { ConsulReplay } from './consul/replay.ts';
import { KeyReplay } from './key-replay.ts';
import { decodeNomadRequest } from './nomad/describe-command.ts';
import { JobReplay } from './nomad/job-replay.ts';
import { NomadTokens } from './nomad/tokens.ts';
import { findTransactionStart } from './vault/describe-command.ts';

/** Replays a hashicorp/raft log: Consul's requests with `ConsulReplay`, all others (Nomad, Vault) with `KeyReplay`. */
export class HashicorpReplay implements ForeignReplay {
  readonly #options: ForeignReplayOptions;
  readonly keyReplay: KeyReplay;
  readonly jobReplay: JobReplay;
  readonly tokens = new NomadTokens();
  readonly snapshotRows: Tallies<string | null> = new Map();
  /** Undefined until an entry or a snapshot shows that the log is Consul's. */
  consulReplay: ConsulReplay | undefined;

  constructor(options: ForeignReplayOptions) {
    this.#options = options;
    this.keyReplay = new KeyReplay(options);
    this.jobReplay = new JobReplay(options);
  }

  apply(entry: LogEntry): ForeignEffect {
    const payload = entry.foreign?.payload;
    // If a command is split across entries, `completeCommand` is set in the last one and null in the others.
    const data = payload?.completeCommand === undefined ? entry.command : payload.completeCommand;
    const effect =
      payload?.shownKind === 'command' && data !== null ? this.#applyCommand(entry, data) : { changes: [] };
    const timeMs = payload?.timeMs;
    return timeMs === undefined ? effect : { ...effect, time: { timeMs, precision: 'exact' } };
  }

  #applyCommand(entry: LogEntry, data: Uint8Array): ForeignEffect {
    const { nomad, caller } = entry.foreign?.payload ?? {};
    if (nomad === undefined) {
      const request = decodeConsulRequest(data);
      if (request !== undefined) return this.ensureConsulReplay().apply(request, entry.index);
      const transactionStart = findTransactionStart(data);
      return this.keyReplay.apply(entry, transactionStart !== undefined && transactionStart + 1n < entry.index);
    }
    this.tokens.apply(data, entry.index);
    const jobRequest = nomad.jobs.length === 0 ? undefined : decodeNomadRequest(data);
    return {
      ...this.keyReplay.apply(entry),
      jobChanges: jobRequest ? this.jobReplay.apply(jobRequest) : [],
      user: caller,
    };
  }

  ensureConsulReplay(): ConsulReplay {
    this.consulReplay ??= new ConsulReplay(this.#options);
    return this.consulReplay;
  }

  listItems(): Iterable<KeyStateItem> {
    return this.consulReplay?.listItems() ?? this.keyReplay.listItems();
  }

  listObjects(): readonly StateObject[] {
    return [...this.jobReplay.listObjects(), ...this.tokens.listObjects()];
  }
}
