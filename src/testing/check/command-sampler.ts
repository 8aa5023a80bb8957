import { decodeUtf8 } from '../../lib/bytes.ts';
import { createUsageError, getErrorMessage } from '../../lib/errors.ts';
import { findOwnValue, isRecord } from '../../lib/json.ts';
import { DefinedMachine } from '../../machines/defined/defined-machine.ts';
import { listVersions, type UntypedDefinition } from '../../machines/defined/definition.ts';
import { encodeCall, getCallName, parseCall, parseInput } from '../../machines/defined/protocol.ts';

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
  #lastCommand: Uint8Array | undefined;

  constructor(definition: UntypedDefinition) {
    this.#definition = definition;
    this.#validator = new DefinedMachine(definition);
    for (const name of Object.keys(definition.commands)) this.counts[name] = { succeeded: 0, threw: 0, refused: 0 };
  }

  /** Returns a command that its schema accepts. Throws `usage` if it finds none, or if a generator throws. */
  draw(random: () => number): Uint8Array {
    let refusal = '';
    for (let i = 0; i < DRAWS_MAX; i++) {
      const command = drawCall(this.#definition, 'commands', random, () => pick(DEFAULT_INPUTS, random));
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

  /** Returns a query of any version; undefined if there is none. */
  drawQuery(random: () => number): Uint8Array | undefined {
    const versions = listVersions(this.#definition).filter(({ queries = {} }) => Object.keys(queries).length > 0);
    if (versions.length === 0) return undefined;
    const definition = pick(versions, random) ?? this.#definition;
    return drawCall(definition, 'queries', random, () => {
      // A query usually looks up an id or a name that a command has stored.
      const call = this.#lastCommand && parseCall(decodeUtf8(this.#lastCommand));
      const input = call && parseInput(call);
      return pick([pick(DEFAULT_INPUTS, random), input, ...(isRecord(input) ? Object.values(input) : [])], random);
    });
  }

  countResponse(command: Uint8Array, response: Uint8Array): void {
    this.#lastCommand = command;
    this.#count(command, JSON.parse(decodeUtf8(response)).ok === true ? 'succeeded' : 'threw');
  }

  #count(command: Uint8Array, outcome: keyof CommandCounts[string]): void {
    const counts = findOwnValue(this.counts, getCallName(command));
    if (counts !== undefined) counts[outcome]++;
  }
}

function drawCall(
  definition: UntypedDefinition,
  kind: 'commands' | 'queries',
  random: () => number,
  drawDefaultInput: () => unknown,
): Uint8Array {
  const name = pick(Object.keys(definition[kind] ?? {}), random) ?? '';
  const samples = kind === 'commands' ? definition.samples : definition.querySamples;
  const sample = findOwnValue(samples ?? {}, name) ?? drawDefaultInput;
  try {
    return encodeCall(definition.name, name, sample(random));
  } catch (error) {
    throw createUsageError(`The sample function of ${name} threw an error: ${getErrorMessage(error)}`);
  }
}

function pick<T>(choices: readonly T[], random: () => number): T | undefined {
  return choices[Math.floor(random() * choices.length)];
}
