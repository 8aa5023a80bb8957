import type { LogEntry } from '../../inspect/model/foreign-entry.ts';
import type { LogMetadata, Peer, Program } from '../../inspect/model/metadata.ts';
import { ChunkAssembler, type RecordInfo } from './chunk-assembler.ts';
import { COMMAND_LOG_TYPE, CONFIGURATION_LOG_TYPE, decodePeers, summarizeCommand } from './describe-entry.ts';
import type { HashicorpEntry } from './raft-log.ts';

/** How many commands are examined to identify the program (Consul, Nomad or Vault) before giving up. */
const EXAMINED_COMMANDS_MAX = 100;

/** Decodes the entries of a hashicorp/raft log in order, and notes which program and servers they name. */
export class EntryDecoder {
  readonly #assembler = new ChunkAssembler();
  #program: Program | undefined;
  #examinedCommandCount = 0;
  #servers: readonly Peer[] = [];

  get metadata(): LogMetadata {
    return { program: this.#program, ...(this.#servers.length > 0 && { servers: this.#servers }) };
  }

  decode(storedEntry: HashicorpEntry, location: RecordInfo): LogEntry {
    if (storedEntry.type === CONFIGURATION_LOG_TYPE) this.#servers = decodePeers(storedEntry.data) ?? this.#servers;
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
