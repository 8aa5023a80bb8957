import type { LogEntry } from '../foreign-entry.ts';
import type { ForeignFact } from '../log-format.ts';
import { ChunkAssembler, type RecordInfo } from './chunk-assembler.ts';
import type { Program } from './command-summary.ts';
import {
  COMMAND_LOG_TYPE,
  CONFIGURATION_LOG_TYPE,
  type ConfiguredServer,
  decodeConfiguredServers,
  summarizeCommand,
} from './describe-entry.ts';
import type { HashicorpEntry } from './raft-log.ts';

/** How many commands are examined to identify the program (Consul, Nomad or Vault) before giving up. */
const EXAMINED_COMMANDS_MAX = 100;

/** Decodes the entries of a hashicorp/raft log in order, and notes which program and servers they name. */
export class EntryDecoder {
  readonly #assembler = new ChunkAssembler();
  #program: Program | undefined;
  #examinedCommandCount = 0;
  #servers: readonly ConfiguredServer[] = [];

  get facts(): readonly ForeignFact[] {
    return [
      ...(this.#program === undefined ? [] : [{ name: 'program', value: this.#program }]),
      ...(this.#servers.length === 0 ? [] : [{ name: 'servers', value: formatServerList(this.#servers) }]),
    ];
  }

  decode(storedEntry: HashicorpEntry, location: RecordInfo): LogEntry {
    if (storedEntry.type === CONFIGURATION_LOG_TYPE)
      this.#servers = decodeConfiguredServers(storedEntry.data) ?? this.#servers;
    if (
      storedEntry.type === COMMAND_LOG_TYPE &&
      this.#program === undefined &&
      this.#examinedCommandCount < EXAMINED_COMMANDS_MAX
    ) {
      this.#examinedCommandCount++;
      this.#program = summarizeCommand(storedEntry.data).program;
    }
    return this.#assembler.toLogEntry(storedEntry, location);
  }
}

export type Peer = Pick<ConfiguredServer, 'id' | 'address'>;

export function formatServerList(servers: readonly Peer[]): string {
  return servers.map(({ id, address }) => `${id} at ${address}`).join(', ');
}

export function parseServerList(text = ''): readonly Peer[] {
  return [...text.matchAll(/(.+?) at ([^\s,]*)(?:, |$)/g)].map(([, id = '', address = '']) => ({ id, address }));
}
