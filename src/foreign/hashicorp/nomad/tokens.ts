import type { StateObject } from '../../../inspect/model/key-state.ts';
import { isMsgpackMap, type MsgpackMap } from '../../containers/msgpack.ts';
import { formatMsgpackValue } from '../command-summary.ts';
import { getListField, getMessageType, getTextField, getUint64Field } from '../message.ts';
import { decodeNomadRequest } from './describe-command.ts';

/** The message types that set, delete and bootstrap ACL tokens. */
const TOKEN_MESSAGE_TYPES: ReadonlySet<number> = new Set([21, 22, 23]);

/** An ACL token as entry `index` has set it. */
interface Token {
  readonly accessor: string;
  readonly secret: string;
  readonly name: string;
  readonly index: bigint;
}

export function decodeToken(fields: MsgpackMap, index = getUint64Field(fields, 'ModifyIndex')): Token {
  const accessor = getTextField(fields, 'AccessorID');
  const name = getTextField(fields, 'Name') || `accessor ${accessor.slice(0, 8)}`;
  return { accessor, secret: getTextField(fields, 'SecretID'), name, index };
}

/** The names of Nomad's ACL tokens. A request shows who sent it only by the secret of the sender's token. */
export class NomadTokens {
  /** The tokens that exist, by accessor ID. */
  readonly current = new Map<string, Token>();
  /** Every version of each token, by its secret, oldest first. */
  readonly #versions = new Map<string, readonly Token[]>();

  /** Applies a command that sets or deletes tokens. Ignores all other commands without decoding them. */
  apply(command: Uint8Array, index: bigint): void {
    const fields = TOKEN_MESSAGE_TYPES.has(getMessageType(command)) ? decodeNomadRequest(command)?.fields : undefined;
    if (fields === undefined) return;
    for (const token of [fields.get('Token'), ...getListField(fields, 'Tokens')])
      if (isMsgpackMap(token)) this.add(decodeToken(token, index));
    for (const accessor of getListField(fields, 'AccessorIDs')) this.current.delete(formatMsgpackValue(accessor));
  }

  add(token: Token): void {
    // Nomad ignores the secret in an update of a token.
    const { secret } = this.current.get(token.accessor) ?? token;
    this.current.set(token.accessor, { ...token, secret });
    const versions = [...(this.#versions.get(secret) ?? []), token].sort((a, b) => Number(a.index - b.index));
    if (secret !== '') this.#versions.set(secret, versions);
  }

  /** Returns the name that a token had when it sent entry `index`. A later name does not count. */
  findName(secret: string, index: bigint): string | undefined {
    return this.#versions.get(secret)?.findLast((token) => token.index < index)?.name;
  }

  listObjects(): readonly StateObject[] {
    return [...this.current.values()]
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .map(({ name, accessor }) => ({ type: 'token', name, properties: { accessor } }));
  }
}
