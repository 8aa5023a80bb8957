// How the store reads what a client sends. The check of a scope must read it in the same way.

import { isBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { explainProblem } from './invalid-field.ts';
import { parseKvCommand, tryParseOnlyQuery } from './kv-command.ts';
import { type CommandInputProblem, normalizeCommand } from './normalize-command.ts';
import { isRead, type KvQuery } from './operations.ts';
import type { KvProblem, OnlyQuery } from './protocol.ts';

/** Implements `StateMachine.correctCommand`. */
export function correctKvCommand(command: Uint8Array, isLine: boolean): Uint8Array {
  const normalized = normalizeCommand(command, isLine);
  if (isBytes(normalized)) return normalized;
  const { message, suggestions } = normalized;
  throw new RaftError('bad-request', `The command was not applied: ${message}.`, { suggestions });
}

/** Throws `machine-error` for an invalid query. */
export function parseKvQuery(query: Uint8Array): KvQuery | OnlyQuery {
  const onlyQuery = tryParseOnlyQuery(query);
  if (onlyQuery?.ok === false) throw createInvalidQueryError(explainProblem(onlyQuery.problem, 'query', query));
  if (onlyQuery !== undefined) return onlyQuery.command;
  const normalized = normalizeCommand(query, /* isLine */ true);
  if (!isBytes(normalized)) throw createInvalidQueryError(normalized);
  const parsed = parseKvCommand(normalized);
  if (!parsed.ok) throw createInvalidQueryError(explainProblem(parsed.problem, 'query', query));
  if (isRead(parsed.command)) return parsed.command;
  throw new RaftError('machine-error', `"${parsed.command.op}" is not a query.`, {
    suggestions: [`Send it as a command: ${suggest('command', [{ help: true }])}`],
  });
}

function createInvalidQueryError(problem: KvProblem | CommandInputProblem): RaftError {
  const suggestions = 'suggestions' in problem ? problem.suggestions : [];
  return new RaftError('machine-error', `Invalid query: ${problem.message}.`, { suggestions });
}
