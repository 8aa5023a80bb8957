import { concatBytes, decodeUtf8, EMPTY_BYTES } from '../../lib/bytes.ts';

/** The tar block size. Each file has a header block, followed by its content padded with zeros to a full block. */
const BLOCK_BYTES = 512;

/** The positions of the header fields: file name, size (in octal digits), type flag and magic string. */
const NAME_RANGE = [0, 100] as const;
const SIZE_RANGE = [124, 136] as const;
const TYPE_OFFSET = 156;
const MAGIC_RANGE = [257, 262] as const;

/** The type flag of a PAX header, which holds attributes of the next file, such as a size of 8 GiB or more. */
const PAX_HEADER_TYPE = 'x';

export interface TarChunk {
  readonly name: string;
  readonly bytes: Uint8Array;
}

/** A streaming parser for tar archives. */
export class TarReader {
  isDamaged = false;
  /** The number of all-zero blocks seen. Two mark the end of an archive, and some programs write more. */
  zeroBlockCount = 0;
  #partialHeader: Uint8Array = EMPTY_BYTES;
  #fileName = '';
  #fileType = '';
  #contentBytesLeft = 0;
  #paddingBytesLeft = 0;
  #paxRecords = '';

  *feed(chunk: Uint8Array): Generator<TarChunk, void> {
    for (let rest = chunk; rest.length > 0 && !this.isDamaged;) {
      // The current section is a file's content, its padding, or else the next header.
      const sectionBytesLeft =
        this.#contentBytesLeft || this.#paddingBytesLeft || BLOCK_BYTES - this.#partialHeader.length;
      const bytes = rest.subarray(0, sectionBytesLeft);
      rest = rest.subarray(sectionBytesLeft);
      if (this.#contentBytesLeft > 0) {
        this.#contentBytesLeft -= bytes.length;
        if (this.#fileType === PAX_HEADER_TYPE) this.#paxRecords += decodeUtf8(bytes);
        else yield { name: this.#fileName, bytes };
      } else if (this.#paddingBytesLeft > 0) {
        this.#paddingBytesLeft -= bytes.length;
      } else {
        this.#partialHeader = concatBytes([this.#partialHeader, bytes]);
        if (this.#partialHeader.length === BLOCK_BYTES) yield* this.#parseHeader(this.#partialHeader);
      }
    }
  }

  /** Yields one empty chunk for an empty file, which would otherwise go unnoticed. */
  *#parseHeader(header: Uint8Array): Generator<TarChunk, void> {
    this.#partialHeader = EMPTY_BYTES;
    if (header.every((byte) => byte === 0)) {
      this.zeroBlockCount++;
      return;
    }
    const readField = ([from, to]: readonly [number, number]) => decodeUtf8(header.subarray(from, to)).split('\0')[0];
    const paxSize = /(?:^|\n)\d+ size=(\d+)\n/.exec(this.#paxRecords)?.[1];
    this.#fileName = readField(NAME_RANGE) ?? '';
    this.#fileType = String.fromCharCode(header[TYPE_OFFSET] ?? 0);
    this.#paxRecords = '';
    this.#contentBytesLeft = paxSize === undefined ? Number.parseInt(readField(SIZE_RANGE) ?? '', 8) : Number(paxSize);
    // The size is NaN if its field is not octal.
    this.isDamaged = readField(MAGIC_RANGE) !== 'ustar' || !(this.#contentBytesLeft >= 0);
    this.#paddingBytesLeft = (BLOCK_BYTES - (this.#contentBytesLeft % BLOCK_BYTES)) % BLOCK_BYTES;
    const isEmptyFile = !this.isDamaged && this.#contentBytesLeft === 0 && !this.#fileName.endsWith('/');
    if (isEmptyFile) yield { name: this.#fileName, bytes: EMPTY_BYTES };
  }
}
