import type { ForeignMember } from '../foreign-entry.ts';
import type { RequestHeader } from './request.ts';
import { memberId } from './words.ts';

/** The ID of a request begins with the lower 16 bits of the ID of the member that took it (pkg/idutil). */
const MEMBER_BITS = 16;

/** Who took the requests of a log. */
export class Origins {
  readonly #names = new Map<bigint, string>();

  note({ id, name }: ForeignMember): void {
    if (name !== undefined) this.#names.set(BigInt.asUintN(MEMBER_BITS, BigInt(`0x${id}`)), name);
  }

  member({ id }: Pick<RequestHeader, 'id'>): string | undefined {
    const part = id >> 48n;
    return id === 0n ? undefined : (this.#names.get(part) ?? `…${memberId(part)}`);
  }
}
