import type { ForeignMember } from '../foreign-entry.ts';
import type { RequestHeader } from './request.ts';
import { formatEtcdId } from './words.ts';

/** How many low bits of the receiving member's ID form the start of a request ID (pkg/idutil). */
const MEMBER_ID_BITS = 16;

/** Maps a request ID to the name of the member that received the request. */
export class RequestOrigins {
  readonly #names = new Map<bigint, string>();

  addMember({ id, name }: ForeignMember): void {
    if (name !== undefined) this.#names.set(BigInt.asUintN(MEMBER_ID_BITS, BigInt(`0x${id}`)), name);
  }

  findMemberName({ id }: Pick<RequestHeader, 'id'>): string | undefined {
    const idSuffix = id >> 48n;
    return id === 0n ? undefined : (this.#names.get(idSuffix) ?? `…${formatEtcdId(idSuffix)}`);
  }
}
