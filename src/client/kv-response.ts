import { RaftError } from '../lib/errors.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';

/** Parses a key-value response. Throws `machine-error` if it is an error or from another state machine. */
export function parseKvResponse(response: Uint8Array): unknown {
  const message = findKvErrorMessage(response);
  if (message !== undefined) throw createKvRefusalError(message);
  const json = tryParseJsonBytes(response);
  if (getField(json, 'ok') !== true) throw createNotKvStoreError();
  return json;
}

/** Returns the message of an error response, `{"ok":false,"error":{"message":…}}`. */
export function findKvErrorMessage(response: Uint8Array): string | undefined {
  const json = tryParseJsonBytes(response);
  const message = getField(getField(json, 'error'), 'message');
  return getField(json, 'ok') === false && typeof message === 'string' ? message : undefined;
}

export function createKvRefusalError(message: string, explanation = ''): RaftError {
  return new RaftError('machine-error', `The state machine refused the command: ${message}. ${explanation}`.trimEnd());
}

export function createNotKvStoreError(): RaftError {
  return new RaftError('machine-error', 'This cluster does not run the key-value store.', {
    suggestions: [`Use commands that its state machine understands: ${suggest('command', [{ help: true }])}`],
  });
}
