import { RaftError } from '../lib/errors.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';

/** A response of the key-value store. Throws `machine-error` for a refusal, and for the response of another machine. */
export function answerIn(response: Uint8Array): unknown {
  throwIfRefused(response);
  const answer = tryParseJsonBytes(response);
  if (getField(answer, 'ok') !== true) throw otherMachine();
  return answer;
}

/** Throws `machine-error` if the state machine refused the command. */
export function throwIfRefused(response: Uint8Array): void {
  const message = refusalIn(response);
  if (message !== undefined)
    throw new RaftError('machine-error', `The state machine refused the command: ${message}.`);
}

/** The message of a response like `{"ok":false,"error":{"message"}}`. */
export function refusalIn(response: Uint8Array): string | undefined {
  const answer = tryParseJsonBytes(response);
  const message = getField(getField(answer, 'error'), 'message');
  return getField(answer, 'ok') === false && typeof message === 'string' ? message : undefined;
}

export function otherMachine(): RaftError {
  return new RaftError('machine-error', 'This cluster does not run the key-value store.', {
    suggestions: ['Use commands that its state machine understands: raft command --help'],
  });
}
