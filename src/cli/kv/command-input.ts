import { setTimeout as delay } from 'node:timers/promises';
import type { RaftClient } from '../../client/client-types.ts';
import { findClientRejection } from '../../client/survey.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { describeInvalidJson } from '../../lib/text/error-place.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { decodeTextFile } from '../../lib/text/text-encoding.ts';
import { parseCommandInput } from '../../machines/kv/normalize-command.ts';

const POLL_MS = 100;
const LINE_FEED = 0x0a;

function suggestForFreeText(): readonly string[] {
  const dir = 'echo-data';
  const start = suggest('cluster up', [{ machine: 'echo', dir, 'base-port': 0, detach: true }]);
  return [
    `This cluster is a key-value store: ${suggest('command', ['put greeting hello'])}`,
    `An echo cluster accepts any text: ${start} && ${suggest('command', ['hello', { dir }])}`,
  ];
}

/** Corrects or rejects user-typed commands before they are sent, if the cluster runs the key-value store. */
export class CommandValidator {
  readonly #client: Pick<RaftClient, 'statusAll'>;
  readonly #timeoutMs: number;
  readonly #printNote: (text: string) => void;
  #stateMachineName: Promise<string> | undefined;
  #hasPrintedNote = false;

  /** `printNote` tells the user about a corrected command. It is called only for the first one. */
  constructor(client: Pick<RaftClient, 'statusAll'>, printNote: (text: string) => void, timeoutMs = CLIENT_TIMEOUT_MS) {
    this.#client = client;
    this.#printNote = printNote;
    this.#timeoutMs = timeoutMs;
  }

  /** Returns the command to send, or undefined if it is blank. Errors: `machine-error`, `unreachable`. */
  async validate(bytes: Uint8Array, messagePrefix = ''): Promise<Uint8Array | undefined> {
    const parsed = parseCommandInput(bytes);
    const needsNoCorrection = parsed.type === 'command' && parsed.bytes === bytes && parsed.warning === undefined;
    // Most commands return here, without the request that finds out which state machine the cluster runs.
    if (needsNoCorrection) return bytes;
    if ((await this.getMachineName()) !== 'kv') return bytes;
    if (parsed.type === 'blank') return undefined;
    if (parsed.type === 'problem') {
      const { message } = parsed;
      const isFreeText = messagePrefix === '' && /^(?!(put|get|delete)\b)\p{L}/iu.test(decodeTextFile(bytes) ?? '');
      const suggestions = isFreeText ? suggestForFreeText() : parsed.suggestions;
      const isDocument = /not (valid JSON|UTF-8)$/.test(message) && bytes.includes(LINE_FEED);
      const problem = isDocument ? `${message} (${describeInvalidJson(bytes)})` : message;
      throw new RaftError('machine-error', `${messagePrefix}The command was not applied: ${problem}.`, { suggestions });
    }
    if (parsed.warning !== undefined && !this.#hasPrintedNote) {
      this.#hasPrintedNote = true;
      this.#printNote(`${messagePrefix}${parsed.warning}`);
    }
    return parsed.bytes;
  }

  /** Returns the name of the cluster's state machine. Only the first call asks the cluster. Errors: `unreachable`. */
  getMachineName(): Promise<string> {
    this.#stateMachineName ??= this.#fetchStateMachineName();
    return this.#stateMachineName;
  }

  async #fetchStateMachineName(): Promise<string> {
    const deadlineMs = performance.now() + this.#timeoutMs;
    for (;;) {
      const nodeResponses = await this.#client.statusAll();
      for (const report of nodeResponses) if (report.type === 'status') return report.status.machine;
      const rejection = findClientRejection(nodeResponses);
      // Stop retrying if all nodes are down, or if most of them reject this client.
      if (rejection?.isFinal === true) throw rejection.error;
      const [firstReport] = nodeResponses;
      if (firstReport !== undefined && firstReport.type !== 'status' && performance.now() > deadlineMs)
        throw firstReport.error;
      await delay(POLL_MS);
    }
  }
}
