import { getVersion, type UntypedDefinition } from './definition.ts';

/** One of the user's functions in a definition. */
export interface Handler {
  readonly kind: 'command' | 'query' | 'timer' | 'state' | 'migrate';
  /** The subject of a message, such as `The command seats.buy`. */
  readonly label: string;
  readonly run: (...args: unknown[]) => unknown;
}

/** Returns the function that replaces a handler. It must pass on `this`, the arguments, the result and exceptions. */
export type HandlerWrapper = (handler: Handler) => Handler['run'];

/** Returns a copy of a definition in which `wrap` has replaced the handlers of every version. */
export function wrapHandlers(definition: UntypedDefinition, wrap: HandlerWrapper): UntypedDefinition {
  const { name, schemas = {}, commands, queries = {}, state, migrate, previous } = definition;
  const version = getVersion(definition);
  const wrapAll = (kind: Handler['kind'], handlers: object) =>
    Object.fromEntries(
      Object.entries(handlers).map(([key, run]) => [key, wrap({ kind, label: `The ${kind} ${name}.${key}`, run })]),
    );
  const migrationLabel = `The migration of ${name} to version ${version}`;
  return {
    name,
    ...(typeof definition.version === 'number' && { version }),
    schemas,
    state: wrap({ kind: 'state', label: `state() of ${name}`, run: state }).bind(definition),
    commands: wrapAll('command', commands),
    queries: wrapAll('query', queries),
    timers: wrapAll('timer', definition.timers ?? {}),
    ...(migrate && { migrate: wrap({ kind: 'migrate', label: migrationLabel, run: migrate }) }),
    ...(previous && { previous: wrapHandlers(previous, wrap) }),
  };
}
