import { concatBytes, decodeUtf8, EMPTY_BYTES } from '../../lib/bytes.ts';

/** A tar archive consists of blocks: a header for each file, then its contents, filled up with zeros. */
const BLOCK_BYTES = 512;

/** Where a header has the name, the size in octal digits, the type, and what shows that it is one. */
const NAME = [0, 100] as const;
const SIZE = [124, 136] as const;
const TYPE_AT = 156;
const MAGIC = [257, 262] as const;

/** A file of its own with properties of the next one. Files of 8 GiB and more have their size there. */
const PROPERTIES = 'x';

/** Some bytes of a file in an archive. */
export interface TarPiece {
  readonly name: string;
  readonly bytes: Uint8Array;
}

/** Reads a tar archive that comes in pieces. */
export class TarReader {
  /** What was read cannot be from a tar archive. */
  isDamaged = false;
  /** Blocks of zeros. Two are the end; some programs add more. */
  emptyBlocks = 0;
  #header: Uint8Array = EMPTY_BYTES;
  #name = '';
  #type = '';
  #bytesLeft = 0;
  #bytesToSkip = 0;
  #properties = '';

  *add(chunk: Uint8Array): Generator<TarPiece, void> {
    for (let rest = chunk; rest.length > 0 && !this.isDamaged; ) {
      const wanted = this.#bytesLeft || this.#bytesToSkip || BLOCK_BYTES - this.#header.length;
      const bytes = rest.subarray(0, wanted);
      rest = rest.subarray(wanted);
      if (this.#bytesLeft > 0) {
        this.#bytesLeft -= bytes.length;
        if (this.#type === PROPERTIES) this.#properties += decodeUtf8(bytes);
        else yield { name: this.#name, bytes };
      } else if (this.#bytesToSkip > 0) {
        this.#bytesToSkip -= bytes.length;
      } else {
        this.#header = concatBytes([this.#header, bytes]);
        if (this.#header.length === BLOCK_BYTES) this.#begin(this.#header);
      }
    }
  }

  #begin(header: Uint8Array): void {
    this.#header = EMPTY_BYTES;
    if (header.every((byte) => byte === 0)) {
      this.emptyBlocks++;
      return;
    }
    const text = ([from, to]: readonly [number, number]) =>
      decodeUtf8(header.subarray(from, to)).split('\0')[0];
    const size = /(?:^|\n)\d+ size=(\d+)\n/.exec(this.#properties)?.[1];
    this.#name = text(NAME) ?? '';
    this.#type = String.fromCharCode(header[TYPE_AT] ?? 0);
    this.#properties = '';
    this.#bytesLeft = size === undefined ? Number.parseInt(text(SIZE) ?? '', 8) : Number(size);
    this.isDamaged = text(MAGIC) !== 'ustar' || !(this.#bytesLeft >= 0);
    this.#bytesToSkip = (BLOCK_BYTES - (this.#bytesLeft % BLOCK_BYTES)) % BLOCK_BYTES;
  }
}
