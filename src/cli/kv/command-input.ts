import { setTimeout as delay } from 'node:timers/promises';
import type { RaftClient } from '../../client/client-types.ts';
import { findClientRejection } from '../../client/survey.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { parseCommandInput } from '../../raft/kv/typed-command.ts';

const POLL_MS = 100;

/** Corrects or refuses commands before they are sent, if they are for the key-value store. */
export class CommandInput {
  readonly #client: Pick<RaftClient, 'statusAll'>;
  readonly #timeoutMs: number;
  readonly #note: (text: string) => void;
  #machine: Promise<string> | undefined;
  #hasNoted = false;

  /** `note` gets at most one text. */
  constructor(
    client: Pick<RaftClient, 'statusAll'>,
    note: (text: string) => void,
    timeoutMs = CLIENT_TIMEOUT_MS,
  ) {
    this.#client = client;
    this.#note = note;
    this.#timeoutMs = timeoutMs;
  }

  /** The command to send; undefined for a blank one. `place` is for messages: `Line 3: `. Errors: `machine-error`, `unreachable`. */
  async read(bytes: Uint8Array, place = ''): Promise<Uint8Array | undefined> {
    const typed = parseCommandInput(bytes);
    const isClean = typed.type === 'command' && typed.bytes === bytes && typed.note === undefined;
    // Most commands are clean, so most runs need not ask.
    if (isClean) return bytes;
    this.#machine ??= this.#askMachine();
    if ((await this.#machine) !== 'kv') return bytes;
    if (typed.type === 'blank') return undefined;
    if (typed.type === 'problem') {
      const { message, suggestions } = typed;
      throw new RaftError('machine-error', `${place}The command was not applied: ${message}.`, {
        suggestions,
      });
    }
    if (typed.note !== undefined && !this.#hasNoted) {
      this.#hasNoted = true;
      this.#note(`${place}${typed.note}`);
    }
    return typed.bytes;
  }

  async #askMachine(): Promise<string> {
    const endMs = performance.now() + this.#timeoutMs;
    for (;;) {
      const reports = await this.#client.statusAll();
      for (const report of reports) if (report.type === 'status') return report.status.machine;
      const refusal = findClientRejection(reports);
      if (refusal?.isFinal === true) throw refusal.error;
      const [first] = reports;
      if (first !== undefined && first.type !== 'status' && performance.now() > endMs) throw first.error;
      await delay(POLL_MS);
    }
  }
}
