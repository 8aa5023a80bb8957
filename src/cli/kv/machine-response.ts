// Prepares the responses of any state machine for `raft command` and `raft query`.

import type { RaftClient } from '../../client/client-types.ts';
import { getClusterMachineName } from '../../client/http-client.ts';
import { findKvErrorMessage } from '../../client/kv-response.ts';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { isDefinedName, UNNAMED_MACHINE } from '../../raft/model/machine-name.ts';

/** Throws `machine-error` if the response is an error. */
export function throwIfRejected(client: RaftClient, response: Uint8Array, kind: 'command' | 'query'): void {
  const message = findKvErrorMessage(response);
  if (message === undefined) return;
  if (runsDefinedMachine(client) && getField(tryParseJsonBytes(response), 'isUnsupported') === true)
    throw new RaftError('unsupported', message);
  // A defined machine's handler may have changed the state before it threw, so do not call that "refused".
  const text = runsDefinedMachine(client) ? message : `The state machine refused the ${kind}: ${message}.`;
  throw new RaftError('machine-error', text);
}

export function toResponseJson(client: RaftClient, response: Uint8Array): object {
  const responseBase64 = Buffer.from(response).toString('base64');
  return { response: tryDecodeUtf8(response) ?? null, responseBase64, result: findResult(client, response) };
}

/** A terminal gets text, or hex for binary data. A pipe gets a line of text, or binary data unchanged. */
export function formatResponse(client: RaftClient, response: Uint8Array): string | Uint8Array {
  const result = findResult(client, response);
  const text = result === undefined ? tryDecodeUtf8(response) : JSON.stringify(result);
  const output = process.stdout.isTTY ? (text ?? `0x${Buffer.from(response).toString('hex')}`) : text;
  if (output === undefined) return response;
  return output.endsWith('\n') ? output : `${output}\n`;
}

/** Returns what a defined machine's handler returned (null for nothing). Undefined for an error or other machines. */
function findResult(client: RaftClient, response: Uint8Array): unknown {
  const json = runsDefinedMachine(client) ? tryParseJsonBytes(response) : undefined;
  return getField(json, 'ok') === true ? (getField(json, 'result') ?? null) : undefined;
}

function runsDefinedMachine(client: RaftClient): boolean {
  return isDefinedName(getClusterMachineName(client) ?? UNNAMED_MACHINE);
}
