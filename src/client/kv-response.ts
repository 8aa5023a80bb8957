import { RaftError } from '../lib/errors.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { suggestFinishUpgrade } from '../lib/text/upgrade-advice.ts';
import { getRequiredLevel } from '../machines/kv/kv-command.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { TOUCH_LEVEL } from '../raft/model/level.ts';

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

/** A node that does not know a feature level takes the commands of that level for invalid ones. */
export function throwIfNodesLackLevel(command: Uint8Array, response: unknown): void {
  if (getField(getField(response, 'error'), 'code') !== 'bad-command' || getRequiredLevel(command) < TOUCH_LEVEL)
    return;
  throw createOldNodesError();
}

export function createOldNodesError(): RaftError {
  return new RaftError('unsupported', 'The nodes run a release that lacks this feature. Nothing was done.', {
    suggestions: [suggestFinishUpgrade('turns it on, once all nodes are upgraded')],
  });
}

export function createKvRefusalError(message: string, explanation = ''): RaftError {
  return new RaftError('machine-error', `The state machine refused the command: ${message}. ${explanation}`.trimEnd());
}

export function createNotKvStoreError(): RaftError {
  return new RaftError('machine-error', 'This cluster does not run the key-value store.', {
    suggestions: [`Use commands that its state machine understands: ${suggest('command', [{ help: true }])}`],
  });
}
