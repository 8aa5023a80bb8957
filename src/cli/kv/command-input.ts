import { setTimeout as delay } from 'node:timers/promises';
import type { RaftClient } from '../../client/client-types.ts';
import { findClientRejection } from '../../client/survey.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { parseCommandInput } from '../../raft/kv/normalize-command.ts';

const POLL_MS = 100;

/** Corrects or rejects user-typed commands before they are sent, if the cluster runs the key-value store. */
export class CommandValidator {
  readonly #client: Pick<RaftClient, 'statusAll'>;
  readonly #timeoutMs: number;
  readonly #note: (text: string) => void;
  #machineName: Promise<string> | undefined;
  #hasNoted = false;

  /** `note` is called at most once, with the first note about a corrected command. */
  constructor(
    client: Pick<RaftClient, 'statusAll'>,
    note: (text: string) => void,
    timeoutMs = CLIENT_TIMEOUT_MS,
  ) {
    this.#client = client;
    this.#note = note;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Returns the command to send, or undefined if it is blank. `messagePrefix` starts each message, as in `Line 3: `.
   * Errors: `machine-error`, `unreachable`.
   */
  async validate(bytes: Uint8Array, messagePrefix = ''): Promise<Uint8Array | undefined> {
    const typed = parseCommandInput(bytes);
    const isClean = typed.type === 'command' && typed.bytes === bytes && typed.warning === undefined;
    // Most commands need no correction, which saves the request for the name of the state machine.
    if (isClean) return bytes;
    this.#machineName ??= this.#fetchMachineName();
    if ((await this.#machineName) !== 'kv') return bytes;
    if (typed.type === 'blank') return undefined;
    if (typed.type === 'problem') {
      const { message, suggestions } = typed;
      throw new RaftError('machine-error', `${messagePrefix}The command was not applied: ${message}.`, {
        suggestions,
      });
    }
    if (typed.warning !== undefined && !this.#hasNoted) {
      this.#hasNoted = true;
      this.#note(`${messagePrefix}${typed.warning}`);
    }
    return typed.bytes;
  }

  async #fetchMachineName(): Promise<string> {
    const deadlineMs = performance.now() + this.#timeoutMs;
    for (;;) {
      const reports = await this.#client.statusAll();
      for (const report of reports) if (report.type === 'status') return report.status.machine;
      const refusal = findClientRejection(reports);
      if (refusal?.isFinal === true) throw refusal.error;
      const [first] = reports;
      if (first !== undefined && first.type !== 'status' && performance.now() > deadlineMs) throw first.error;
      await delay(POLL_MS);
    }
  }
}
