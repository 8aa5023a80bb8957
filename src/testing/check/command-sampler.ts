import { decodeUtf8 } from '../../lib/bytes.ts';
import { createUsageError, getErrorMessage } from '../../lib/errors.ts';
import { findOwnValue } from '../../lib/json.ts';
import { DefinedMachine } from '../../raft/defined/defined-machine.ts';
import type { UntypedDefinition } from '../../raft/defined/definition.ts';
import { encodeCall, getCallName } from '../../raft/defined/protocol.ts';

const DRAWS_MAX = 1_000;

/** How many commands to draw before a test, so that a faulty input generator (`samples`) fails at once. */
export const TRIAL_COMMAND_COUNT = 200;

/** The inputs for a command without a generator. The list is short, so that commands often share ids and names. */
const DEFAULT_INPUTS = [undefined, null, true, -1, 0, 1, 2, 3, 1.5, '', 'a', 'b', [], [1, 'a'], {}, { id: 1 }];

/** By command name: how often it returned, how often it threw, and how many inputs its schema refused. */
export type CommandCounts = Record<string, Record<'succeeded' | 'threw' | 'refused', number>>;

/** Draws random commands of a defined machine, and counts their outcomes, which show how much a test has covered. */
export class CommandSampler {
  readonly counts: CommandCounts = {};
  readonly #definition: UntypedDefinition;
  readonly #validator: DefinedMachine;

  constructor(definition: UntypedDefinition) {
    this.#definition = definition;
    this.#validator = new DefinedMachine(definition);
    for (const name of Object.keys(definition.commands)) this.counts[name] = { succeeded: 0, threw: 0, refused: 0 };
  }

  /** Returns a command that its schema accepts. Throws `usage` if it finds none, or if a generator throws. */
  draw(random: () => number): Uint8Array {
    let refusal = '';
    for (let i = 0; i < DRAWS_MAX; i++) {
      const command = this.#drawUnchecked(random);
      try {
        // `correctCommand` normalizes the command, and throws if the schema refuses its input.
        return this.#validator.correctCommand(command);
      } catch (error) {
        refusal = getErrorMessage(error);
        this.#count(command, 'refused');
      }
    }
    throw createUsageError(`The schemas refused ${DRAWS_MAX} random commands in a row. ${refusal}`, [
      'Add valid inputs to the definition: samples: { NAME: (random) => INPUT }',
    ]);
  }

  countResponse(command: Uint8Array, response: Uint8Array): void {
    this.#count(command, JSON.parse(decodeUtf8(response)).ok === true ? 'succeeded' : 'threw');
  }

  #count(command: Uint8Array, outcome: keyof CommandCounts[string]): void {
    const counts = findOwnValue(this.counts, getCallName(command));
    if (counts !== undefined) counts[outcome]++;
  }

  #drawUnchecked(random: () => number): Uint8Array {
    const pick = <T>(choices: readonly T[]) => choices[Math.floor(random() * choices.length)];
    const name = pick(Object.keys(this.counts)) ?? '';
    const sample = findOwnValue(this.#definition.samples ?? {}, name) ?? (() => pick(DEFAULT_INPUTS));
    try {
      return encodeCall(this.#definition.name, name, sample(random));
    } catch (error) {
      throw createUsageError(`The sample function of ${name} threw an error: ${getErrorMessage(error)}`);
    }
  }
}
