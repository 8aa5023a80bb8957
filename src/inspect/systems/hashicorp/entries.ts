import type { LogEntry } from '../foreign-entry.ts';
import type { ForeignFact } from '../log-format.ts';
import { Parts, type Place } from './parts.ts';
import type { RaftLog } from './raft-log.ts';
import type { Program } from './value-words.ts';
import { CONFIGURATION, commandIn, type Server, serversIn } from './words.ts';

/** The program is recognized by one of the first commands, or not at all. */
const COMMANDS_TRIED_MAX = 100;

/** Describes the entries of a log in their order, and remembers what they show about their cluster. */
export class Entries {
  readonly #parts = new Parts();
  #program: Program | undefined;
  #commandsTried = 0;
  #servers: readonly Server[] = [];

  get facts(): readonly ForeignFact[] {
    return [
      ...(this.#program === undefined ? [] : [{ name: 'program', value: this.#program }]),
      ...(this.#servers.length === 0 ? [] : [{ name: 'servers', value: serverList(this.#servers) }]),
    ];
  }

  take(log: RaftLog, place: Place): LogEntry {
    if (log.type === CONFIGURATION) this.#servers = serversIn(log.data) ?? this.#servers;
    if (log.type === 0 && this.#program === undefined && this.#commandsTried < COMMANDS_TRIED_MAX) {
      this.#commandsTried++;
      this.#program = commandIn(log.data).program;
    }
    return this.#parts.entry(log, place);
  }
}

export function serverList(servers: readonly Pick<Server, 'id' | 'address'>[]): string {
  return servers.map(({ id, address }) => `${id} at ${address}`).join(', ');
}
