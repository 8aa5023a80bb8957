import { isBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { isRecord } from '../../lib/json.ts';
import { COMMAND_NAMES_LENGTH_MAX } from '../../lib/limits.ts';
import { suggestKey } from '../../lib/text/misspelled-keys.ts';
import { isDefinedName } from '../../raft/model/machine-name.ts';
import { buildMachineCode, type MachineCode } from '../../raft/model/machine-versions.ts';
import { NAME_PATTERN } from './protocol.ts';

/** What a command may know besides the state and its input. It is the same on every node. */
export interface CommandContext {
  /** The index of the command's log entry. It is unique, and increases. */
  readonly index: number;
  /** The time in the entry, in Unix milliseconds. Only `NAME:reset-now` decreases it. Use it instead of `Date.now`. */
  readonly now: number;
}

/** Synchronous, deterministic functions that change the state in place, by name. */
export type CommandHandlers<State> = Readonly<
  Record<string, (state: State, input: never, context: CommandContext) => unknown>
>;

/** Synchronous functions that only read the state, by name. */
export type QueryHandlers<State> = Readonly<Record<string, (state: State, input: never) => unknown>>;

/** Turns a handler that returns a promise into a compile error, which shows the text below. */
export type Synchronous<Handlers> = {
  readonly [Name in keyof Handlers]: Handlers[Name] extends (...parameters: never) => infer Result
    ? 0 extends 1 & Result
      ? unknown // The result is `any`, which would otherwise count as a promise.
      : [Extract<Result, PromiseLike<unknown>>] extends [never]
        ? unknown
        : 'must not be async'
    : unknown;
};

/** The type of the input of a command or query; undefined if it takes none, and `any` if it has no annotation. */
export type HandlerInput<Handler> = Handler extends (...parameters: infer Parameters) => unknown
  ? Parameters extends [unknown?]
    ? undefined
    : [Parameters[1]] extends [never]
      ? // biome-ignore lint/suspicious/noExplicitAny: `unknown` would break programs that rely on it being `undefined`.
        any
      : Parameters[1]
  : never;

/** A schema of any library that implements Standard Schema (standardschema.dev), such as zod or valibot. */
export interface InputSchema<Input = unknown> {
  readonly '~standard': {
    readonly validate: (value: unknown) => SchemaResult | Promise<SchemaResult>;
    readonly types?: { readonly input: Input } | undefined;
  };
}

export interface SchemaResult {
  readonly value?: unknown;
  readonly issues?:
    | readonly {
        readonly message: string;
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
      }[]
    | undefined;
}

/** A state machine as `defineMachine` takes and returns it. */
export interface MachineDefinition<State, Commands, Queries> {
  /** Letters, digits, `-` and `_`. It is stored with the data, and can never change. */
  readonly name: string;
  /** Returns a new initial state. It may hold JSON values, `undefined`, `Map`, `Set`, `bigint`, `Date` and bytes. */
  readonly state: () => State;
  /** A node runs each call once, on the real state. Use `testMachine` to find a command that is not deterministic. */
  readonly commands: Commands;
  /** A query or timer that is found to change the state fails, and the change is undone. Queries have no schemas. */
  readonly queries?: Queries;
  /** Checks the input of a command before it enters the log. The command gets the input as it was sent. */
  readonly schemas?: NoInfer<{
    // `Name` is `string` in TypeScript's first pass, before it has inferred `Commands`. Any schema must pass then.
    readonly [Name in keyof Commands]?: InputSchema<string extends Name ? unknown : HandlerInput<Commands[Name]>>;
  }>;
  /** Returns a random input of a command, for `raft simulate` and `raft chaos`. `random` is like `Math.random`. */
  readonly samples?: NoInfer<{
    readonly [Name in keyof Commands]?: (
      random: () => number,
    ) => string extends Name ? unknown : HandlerInput<Commands[Name]>;
  }>;
  /** Like `samples`, for the queries that `raft simulate` sends. */
  readonly querySamples?: Readonly<Record<string, (random: () => number) => unknown>>;
}

/** A definition with timers. It is a type of its own, so that one without them fits a type with a wider state. */
export interface TimedMachineDefinition<State, Commands, Queries> extends MachineDefinition<State, Commands, Queries> {
  /**
   * Returns when the command of that name is next due, in milliseconds since the Unix epoch; `undefined` or `Infinity`
   * for never. It must not change the state. The leader then sends the command without input. That can happen late,
   * again or early, so the command must compare `now` itself. A timer that is not due writes nothing.
   *
   * - The command may do part of a backlog, but should handle many deadlines. It repeats at most 100 times a second,
   *   and slows to once a second while the timer returns the same time.
   * - If the command throws, it runs again every second, so remove a deadline before the work that can fail.
   * - A timer that throws, or returns no number, is not due until the state changes.
   * - Timers get 5% of the leader's time, so one that takes 10 ms can delay its command by 200 ms.
   * - Only a leader that has the timer fires it. It waits during a migration, and until all members have its command.
   * - Timers also run on a nearly full disk. If the command then adds over 256 KiB, the next snapshot may not fit. Any
   *   command that adds far more than its own size has that risk, because only a snapshot measures the state.
   */
  readonly timers: NoInfer<{
    readonly [Name in keyof Commands]?: ((state: State) => number | undefined) &
      (undefined extends (string extends Name ? unknown : HandlerInput<Commands[Name]>)
        ? unknown
        : 'must name a command without input');
  }>;
}

/** Lets `queries: v1.queries` compile with `exactOptionalPropertyTypes`. */
export type AllowUndefined<Definition> = {
  [Key in keyof Definition]: Key extends 'name' | 'state' | 'commands' ? Definition[Key] : Definition[Key] | undefined;
};

/** How a version follows the one before it. `migrate` is required unless the old state fits the new type. */
export type MachineUpgrade<PreviousState, State> = {
  /**
   * Raise it by one, and set `previous`, to change a command or the state. A definition without it is version 1, but
   * a restart runs its recent commands again, side effects included, to preserve constants and getters in the state. A
   * new member still gets copies, as does any node after about 16 MiB of log. With a `version`, every restart makes
   * copies, so first remove constants, getters and frozen objects from the state.
   */
  readonly version: number;
  /**
   * The deployed definition, unchanged. It runs until the upgrade is finished, and replays the entries before that. An
   * upgrade across several versions runs each `migrate` in turn. A new cluster starts from the newest `state()`.
   */
  readonly previous?: { readonly name: string; readonly state: () => PreviousState } | undefined;
  /** Turns a copy of the previous version's state into this version's. It must be synchronous and deterministic. */
  readonly migrate?: NoInfer<(old: PreviousState) => State> | undefined;
} & NoInfer<[PreviousState] extends [State] ? unknown : { readonly migrate: unknown }>;

/** A definition as the runtime sees it, without the user's types. */
export interface UntypedDefinition {
  readonly name: string;
  readonly version?: number;
  readonly previous?: UntypedDefinition;
  readonly migrate?: (old: unknown) => unknown;
  readonly state: () => unknown;
  readonly commands: Readonly<Record<string, (state: unknown, input: unknown, context: CommandContext) => unknown>>;
  readonly queries?: Readonly<Record<string, (state: unknown, input: unknown) => unknown>>;
  readonly timers?: Readonly<Record<string, (state: unknown) => unknown>>;
  readonly schemas?: Readonly<Record<string, InputSchema>>;
  readonly samples?: Readonly<Record<string, (random: () => number) => unknown>>;
  readonly querySamples?: UntypedDefinition['samples'];
}

/** Defines a state machine with timers, in its first version or a later one. */
export function defineMachine<
  State,
  Commands extends CommandHandlers<State>,
  Queries extends Partial<QueryHandlers<State>> = QueryHandlers<State>,
  PreviousState = never,
>(
  definition: AllowUndefined<MachineDefinition<State, Commands, Queries>> &
    Pick<TimedMachineDefinition<State, Commands, Queries>, 'timers'> &
    (MachineUpgrade<PreviousState, State> | { readonly version?: number; readonly previous?: undefined }) &
    NoInfer<{ readonly commands: Synchronous<Commands>; readonly queries?: Synchronous<Queries> | undefined }>,
): TimedMachineDefinition<State, Commands, Queries>;
/** Defines a state machine. If it has a `previous` version, `node.finishUpgrade` puts the new one into effect. */
export function defineMachine<
  State,
  Commands extends CommandHandlers<State>,
  // Partial, because `queries` is optional in the type of the previous version, from which they are usually taken.
  Queries extends Partial<QueryHandlers<State>> = QueryHandlers<State>,
  PreviousState = never,
>(
  definition: AllowUndefined<MachineDefinition<State, Commands, Queries>> &
    MachineUpgrade<PreviousState, State> &
    NoInfer<{ readonly commands: Synchronous<Commands>; readonly queries?: Synchronous<Queries> | undefined }>,
): MachineDefinition<State, Commands, Queries>;
/**
 * Defines a state machine for `startNode`, `connect` and `--machine FILE`. Throws `usage` if the definition is invalid.
 *
 * @example
 * ```ts
 * export default defineMachine({
 *   name: 'queue',
 *   version: 1,
 *   state: () => ({ next: 1, jobs: new Map<number, string>() }),
 *   commands: {
 *     add(state, payload: string) {
 *       state.jobs.set(state.next, payload);
 *       return state.next++;
 *     },
 *   },
 *   queries: { size: (state) => state.jobs.size },
 * });
 * ```
 */
export function defineMachine<
  State,
  Commands extends CommandHandlers<State>,
  Queries extends QueryHandlers<State> = QueryHandlers<State>,
>(
  definition: MachineDefinition<State, Commands, Queries> &
    NoInfer<{ readonly commands: Synchronous<Commands>; readonly queries?: Synchronous<Queries> }>,
): MachineDefinition<State, Commands, Queries>;
/** Covers all forms, because TypeScript 7 reports only the errors of the last overload. `Parameters` reads it too. */
export function defineMachine<
  State,
  Commands extends CommandHandlers<State>,
  Queries extends Partial<QueryHandlers<State>> = QueryHandlers<State>,
  PreviousState = never,
>(
  definition: (MachineUpgrade<PreviousState, State> | { readonly version?: unknown; readonly previous?: undefined }) &
    MachineDefinition<State, Commands, Queries> &
    Partial<Pick<TimedMachineDefinition<State, Commands, Queries>, 'timers'>> &
    NoInfer<{ readonly commands: Synchronous<Commands>; readonly queries?: Synchronous<Queries> }>,
): MachineDefinition<State, Commands, Queries>;
export function defineMachine(definition: unknown): unknown {
  assertDefinition(definition);
  return definition;
}

/** A definition without a numeric `version`, such as one with the label "1.2.0", is at version 1. */
export function getVersion({ version }: { readonly version?: unknown }): number {
  return typeof version === 'number' ? version : 1;
}

/** Lists a definition and all its `previous` ones, oldest first. */
export function listVersions(definition: UntypedDefinition): readonly [UntypedDefinition, ...UntypedDefinition[]] {
  return definition.previous === undefined ? [definition] : [...listVersions(definition.previous), definition];
}

export function summarizeCode(definition: UntypedDefinition): MachineCode {
  return buildMachineCode(
    listVersions(definition).map((each) => ({ version: getVersion(each), commands: Object.keys(each.commands) })),
  );
}

const KEYS = 'name version previous migrate state commands queries timers schemas samples querySamples'.split(' ');

const PART_NO_OPS = [
  ['schema', 'a schema that accepts any input'],
  ['timer', '() => undefined'],
] as const;

/** Checks the shape, not a class: a `--machine` file imports its own copy of this package, so `instanceof` fails. */
export function assertDefinition(definition: unknown): asserts definition is UntypedDefinition {
  const problem =
    findProblem(definition) ??
    findDroppedPart(definition as UntypedDefinition) ??
    findLengthProblem(definition as UntypedDefinition);
  if (problem !== undefined)
    throw new RaftError(
      'usage',
      `The definition of the machine is invalid: ${problem}${problem.endsWith('?') ? '' : '.'}`,
    );
}

function findProblem(definition: unknown): string | undefined {
  if (!isRecord(definition)) return 'it is not an object';
  const unknownKey = Object.keys(definition).find((key) => !KEYS.includes(key) && definition[key] !== undefined);
  if (unknownKey !== undefined) {
    const suggestion = suggestKey(unknownKey, definition, KEYS) ?? `The keys are ${KEYS.join(', ')}`;
    return `it has the unknown key ${JSON.stringify(unknownKey)}. ${suggestion}`;
  }
  const { name, state, commands, queries = {}, schemas = {}, samples = {}, querySamples = {} } = definition;
  if (typeof name !== 'string' || !NAME_PATTERN.test(name)) return describeInvalidName(name);
  if (!isDefinedName(name)) return `the name "${name}" is reserved`;
  if (typeof state !== 'function') return 'state must be a function that returns the initial state';
  if (!isRecord(commands) || Object.keys(commands).length === 0) return 'it has no commands';
  for (const [key, handler] of [...Object.entries(commands), ...Object.entries(Object(queries))]) {
    if (!NAME_PATTERN.test(key)) return describeInvalidName(key);
    if (typeof handler !== 'function') return `${key} is not a function`;
    if (handler.constructor.name === 'AsyncFunction') return `${key} is async, but must be synchronous`;
  }
  for (const key of Object.keys(Object(querySamples)))
    if (!Object.hasOwn(Object(queries), key)) return `it has a query sample for ${key}, which is not a query`;
  for (const key of [...Object.keys(Object(schemas)), ...Object.keys(Object(samples))])
    if (!Object.hasOwn(commands, key)) return `it has a schema or sample for ${key}, which is not a command`;
  for (const [key, schema] of Object.entries(Object(schemas)))
    if (typeof Object(schema)['~standard']?.validate !== 'function') return `schemas.${key} is not a Standard Schema`;
  return findTimerProblem(commands, Object(definition.timers)) ?? findVersionProblem(definition);
}

function findTimerProblem(commands: object, timers: object): string | undefined {
  for (const [key, timer] of Object.entries(timers)) {
    if (!Object.hasOwn(commands, key)) return `it has a timer for ${key}, which is not a command`;
    if (typeof timer !== 'function' || timer.constructor.name === 'AsyncFunction')
      return `timers.${key} must be a synchronous function`;
  }
  return undefined;
}

function findVersionProblem(definition: Record<string, unknown>): string | undefined {
  const { name, previous, migrate } = definition;
  const version = getVersion(definition);
  if (!Number.isSafeInteger(version) || version < 1) return 'version must be a positive integer';
  if (migrate !== undefined && (typeof migrate !== 'function' || migrate.constructor.name === 'AsyncFunction'))
    return 'migrate must be a synchronous function';
  if (version === 1 && (previous ?? migrate) !== undefined)
    return 'it has previous or migrate, but its version is not a number above 1';
  if (previous === undefined) return undefined;
  const { name: previousName, migrate: previousMigrate } = Object(previous);
  const previousVersion = getVersion(Object(previous));
  if (previousName !== name) return `previous must be a definition of "${name}"`;
  if (previousVersion !== version - 1) return `previous must be version ${version - 1}, not ${previousVersion}`;
  // Spreading the previous definition copies its migration, which would reset the fields that it once added.
  if (migrate !== undefined && migrate === previousMigrate)
    return `it would run the migrate of version ${previousVersion} again. Write a new one, or set migrate: undefined`;
  const problem = findProblem(previous);
  return problem && `in version ${previousVersion}, ${problem}`;
}

/** A version inherits nothing, so a command that it keeps would silently lose its schema or timer. */
function findDroppedPart(newest: UntypedDefinition): string | undefined {
  for (const command of Object.keys(newest.commands))
    for (const [part, noOp] of PART_NO_OPS) {
      const last = listVersions(newest).findLast((each) => Object.hasOwn(each[`${part}s`] ?? {}, command));
      if (last !== undefined && last !== newest)
        return `it keeps the command ${command}, but drops the ${part} that it has in version ${getVersion(last)}. Repeat ${part}s.${command}, or set it to ${noOp} to drop it on purpose`;
    }
  return undefined;
}

function findLengthProblem(definition: UntypedDefinition): string | undefined {
  const { commands = [], versions } = summarizeCode(definition);
  if ([commands, ...(versions?.changes ?? [])].join().length <= COMMAND_NAMES_LENGTH_MAX) return undefined;
  return `its command names total more than ${COMMAND_NAMES_LENGTH_MAX} characters`;
}

function describeInvalidName(name: unknown): string {
  return `the name ${JSON.stringify(name)} must begin with a letter, and have at most 64 letters, digits, - and _`;
}

/** Lists the top-level keys that `state()` gives a value. */
export function listStateKeys(definition: UntypedDefinition): readonly string[] {
  const initial = definition.state();
  return isRecord(initial) && !isBytes(initial) ? Object.keys(initial).filter((key) => initial[key] !== undefined) : [];
}
