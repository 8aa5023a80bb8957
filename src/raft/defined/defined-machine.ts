import { decodeUtf8, encodeUtf8, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { findOwnValue } from '../../lib/json.ts';
import { type BuiltInMachine, COMMAND_SET, type CommandSet, MACHINE_NAME } from '../built-in-machine.ts';
import { isResourceError } from '../machine/apply-error.ts';
import { describeMachine, WrongMachineError } from '../machine/machine-name.ts';
import type { LogIndex } from '../model/brands.ts';
import { decodeDefinedSnapshot, encodeDefinedSnapshot } from './defined-snapshot.ts';
import type { InputSchema, UntypedDefinition } from './definition.ts';
import {
  type Call,
  encodeEnablement,
  encodeResult,
  encodeThrown,
  getCallName,
  parseCall,
  parseEnablement,
  parseInput,
} from './protocol.ts';
import { buildState, generateTokens } from './state-tokens.ts';

/** Runs a definition as a state machine: decodes the calls, and derives the snapshots from the state. */
export class DefinedMachine implements BuiltInMachine {
  readonly [MACHINE_NAME]: string;
  readonly [COMMAND_SET]: CommandSet;
  readonly #definition: UntypedDefinition;
  readonly #enabledCommands = new Set<string>();
  #state: unknown;
  #nowMs = 0;

  constructor(definition: UntypedDefinition) {
    this.#definition = definition;
    // Copy the initial state through the snapshot encoding. Nodes in one process then share no objects, even if
    // `state()` returns a constant, and the state is the same as after restoring a snapshot.
    this.#state = buildState(generateTokens(definition.state()));
    this[MACHINE_NAME] = definition.name;
    this[COMMAND_SET] = {
      names: Object.keys(definition.commands),
      enabled: this.#enabledCommands,
      getName: getCallName,
      encodeEnablement: (names) => encodeEnablement({ machineName: definition.name, names }),
    };
  }

  /** The live state, for the log tools. */
  get state(): unknown {
    return this.#state;
  }

  /** Adds the machine's name to a command before it enters the log. Throws if `apply` could not run the command. */
  correctCommand(command: Uint8Array): Uint8Array {
    const { name: machineName, commands, schemas = {} } = this.#definition;
    const call = this.#parseRequest(command, 'command', commands);
    const input = parseInput(call);
    const schema = findOwnValue(schemas, call.name);
    if (schema !== undefined) validateInput(call.name, input, schema);
    const qualifiedName = `${machineName}.${call.name}`;
    return encodeUtf8(call.inputText === undefined ? qualifiedName : `${qualifiedName} ${call.inputText.trimEnd()}`);
  }

  apply(index: LogIndex, command: Uint8Array, _level?: number, timeMs = 0): Uint8Array {
    const text = decodeUtf8(command);
    const call = parseCall(text);
    this.#nowMs = Math.max(this.#nowMs, timeMs);
    if (call?.machineName !== this.#definition.name) return this.#applyEnablement(index, text, call);
    const handler = findOwnValue(this.#definition.commands, call.name);
    if (handler === undefined) throw this.#createMissingCommandsError([call.name]);
    // The input was checked before it entered the log. So a parse error is this node's fault, and must stop the node.
    const input = parseInput(call);
    return runHandler(() => handler(this.#state, input, { index, now: this.#nowMs }));
  }

  query(query: Uint8Array): Uint8Array {
    const { queries = {} } = this.#definition;
    const call = this.#parseRequest(query, 'query', queries);
    const input = parseInput(call);
    try {
      return runHandler(() => queries[call.name]?.(this.#state, input));
    } catch (error) {
      // A query changes nothing, so even a stack overflow is returned to the caller and does not stop the node.
      return encodeThrown(error);
    }
  }

  /** The chunks are read lazily from the mutable state, so applying must pause until the last one is read. */
  snapshot(): Iterable<Uint8Array> {
    return encodeDefinedSnapshot({
      machineName: this.#definition.name,
      nowMs: this.#nowMs,
      enabledCommands: [...this.#enabledCommands],
      state: this.#state,
    });
  }

  restore(snapshot: Uint8Array): void {
    const { nowMs, enabledCommands, state } = decodeDefinedSnapshot(snapshot);
    this.#requireCommands(enabledCommands);
    this.#enabledCommands.clear();
    for (const name of enabledCommands) this.#enabledCommands.add(name);
    this.#nowMs = nowMs;
    this.#state = state;
  }

  #applyEnablement(index: LogIndex, text: string, call: Call | undefined): Uint8Array {
    const enablement = parseEnablement(text);
    if (enablement?.machineName !== this.#definition.name) {
      const owner = (enablement ?? call)?.machineName;
      const ownerText = owner === undefined ? 'another machine' : describeMachine(owner);
      throw new WrongMachineError(
        `Entry ${index} is for ${ownerText}, not for ${describeMachine(this.#definition.name)}.`,
      );
    }
    this.#requireCommands(enablement.names);
    for (const name of enablement.names) this.#enabledCommands.add(name);
    return encodeResult(undefined);
  }

  #requireCommands(names: readonly string[]): void {
    const missingNames = names.filter((name) => !Object.hasOwn(this.#definition.commands, name));
    if (missingNames.length > 0) throw this.#createMissingCommandsError(missingNames);
  }

  /** Throws `bad-request` unless the request is for this machine, and `unsupported` if it has no such handler. */
  #parseRequest(request: Uint8Array, kind: 'command' | 'query', handlers: object): Call {
    const { name: machineName } = this.#definition;
    const text = tryDecodeUtf8(request) ?? '';
    const call = parseCall(text);
    const listNames = () => `Use one of: ${Object.keys(handlers).join(', ') || '(none)'}.`;
    if (call === undefined || (call.machineName ?? machineName) !== machineName) {
      const otherName = call?.machineName ?? (/^\s*\{\s*"op"/.test(text) ? 'kv' : undefined);
      const problem =
        otherName === undefined ? 'is not in the form "NAME [JSON]"' : `is for ${describeMachine(otherName)}`;
      const message = `This cluster runs ${describeMachine(machineName)}, but the ${kind} ${problem}.`;
      throw new RaftError('bad-request', message, { suggestions: [listNames()] });
    }
    if (Object.hasOwn(handlers, call.name)) return call;
    if (Object.hasOwn({ ...this.#definition.commands, ...this.#definition.queries }, call.name))
      throw new RaftError(
        'bad-request',
        `"${call.name}" is a ${kind === 'query' ? 'command' : 'query'}, not a ${kind}.`,
      );
    throw new RaftError('unsupported', `On this node, ${describeMachine(machineName)} has no ${kind} "${call.name}".`, {
      suggestions: [listNames(), `If the ${kind} is new, upgrade all nodes first.`],
    });
  }

  #createMissingCommandsError(names: readonly string[]): WrongMachineError {
    return new WrongMachineError(
      `This version of ${describeMachine(this.#definition.name)} lacks a command that the log has enabled: ${names.join(', ')}.`,
      ['Use a version that has it. A command cannot be removed once it is enabled.'],
    );
  }
}

/** Encodes a handler's result or exception. Rethrows if stack or memory ran out: other nodes may succeed. */
function runHandler(handle: () => unknown): Uint8Array {
  try {
    const result = handle();
    // `encodeResult` throws for a promise. If that promise later rejects, it must not crash the process.
    if (result instanceof Promise) result.catch(() => {});
    return encodeResult(result);
  } catch (error) {
    if (isResourceError(error)) throw error;
    return encodeThrown(error);
  }
}

function validateInput(commandName: string, input: unknown, schema: InputSchema): void {
  const reject = (problem: string) => new RaftError('bad-request', `The input of ${commandName} ${problem}.`);
  let result: ReturnType<InputSchema['~standard']['validate']>;
  try {
    result = schema['~standard'].validate(input);
  } catch (error) {
    // Any error code other than `bad-request` would tell the caller that the command may have been applied.
    throw reject(`made its schema throw: ${getErrorMessage(error)}`);
  }
  if (result instanceof Promise) {
    result.catch(() => {});
    throw reject('cannot be checked, because its schema is asynchronous');
  }
  const problems = result.issues?.map(({ message, path = [] }) => {
    const keys = path.map((segment) => String(typeof segment === 'object' ? segment.key : segment));
    return keys.length === 0 ? message : `${keys.join('.')}: ${message}`;
  });
  if (problems !== undefined) throw reject(`is invalid: ${problems.join('; ')}`);
}
