import { crc32 } from 'node:zlib';
import { decodeUtf8 } from '../../../lib/bytes.ts';
import { hashBytes, hashInteger, hashText, INITIAL_HASH } from '../../../lib/hash.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { type LogIndex, logIndex } from '../../../raft/model/brands.ts';

/** Several seconds of entries at the highest throughput: a peer's hashes arrive within two. */
const RETAINED_ENTRIES = 2 ** 18;

/** From this size on, the native `crc32` is worth its call. */
const LONG_RESPONSE_BYTES = 128;

/** The response of a command that threw begins with `{"ok":false`. */
const OK_VALUE_OFFSET = '{"ok":'.length;
const LETTER_F = 0x66;

/**
 * The hash of a range of entries is the sum of their responses' hashes. Running sums give the hash of any recent range,
 * so nodes need not agree on where ranges begin. Peers and the disk hold these hashes: the algorithm must never change.
 */
export class ResponseHashes {
  readonly #sums = new Uint32Array(RETAINED_ENTRIES);
  #startIndex: LogIndex;
  #lastIndex: LogIndex;

  constructor(startIndex: LogIndex) {
    this.#startIndex = startIndex;
    this.#lastIndex = startIndex;
  }

  /** `find` answers for ranges that begin here or later. Half of what it retains is left for a peer's delay. */
  get oldestIndex(): LogIndex {
    return logIndex(Math.max(this.#startIndex, this.#lastIndex - RETAINED_ENTRIES / 2));
  }

  restartAfter(index: LogIndex): void {
    this.#startIndex = index;
    this.#lastIndex = index;
  }

  /** Adds the next entry. `response` is undefined if the entry ran no command. */
  add(index: LogIndex, response: Uint8Array | undefined): void {
    const hash = response === undefined ? 0 : hashInteger(hashResponse(response), index);
    this.#sums[index % RETAINED_ENTRIES] = this.#getSum(this.#lastIndex) + hash;
    this.#lastIndex = index;
  }

  /** Returns undefined unless this process has recently applied all entries in (`after`, `through`]. */
  find(after: LogIndex, through: LogIndex): number | undefined {
    if (after < this.#startIndex || after <= this.#lastIndex - RETAINED_ENTRIES || through > this.#lastIndex)
      return undefined;
    return (this.#getSum(through) - this.#getSum(after)) >>> 0;
  }

  #getSum(index: LogIndex): number {
    return this.#sums[index % RETAINED_ENTRIES] ?? 0;
  }
}

/** Of an error, only the code counts: messages get reworded, by authors and by new versions of Node. */
function hashResponse(response: Uint8Array): number {
  if (response[OK_VALUE_OFFSET] === LETTER_F)
    return hashText(0, Object(tryParseJson(decodeUtf8(response))).error?.code ?? '');
  return response.length < LONG_RESPONSE_BYTES ? hashBytes(INITIAL_HASH, response) : crc32(response);
}
