import { concatBytes, decodeUtf8, EMPTY_BYTES, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { TarReader } from '../../../logfmt/containers/tar.ts';
import { Sha256 } from '../../../logfmt/sha256.ts';
import type { ForeignFact, StateReport } from '../log-format.ts';
import type { Program } from './value-words.ts';

/** A backup has the two files of a snapshot, and their sums. */
const DESCRIPTION = 'meta.json';
const STATE = 'state.bin';
const SUMS = 'SHA256SUMS';

/** Only Vault writes this: the sums, encrypted with its key. */
const SEALED_SUMS = 'SHA256SUMS.sealed';

/** How much is kept of a file. Of the state, the start shows the program; the others are shorter. */
const KEPT_BYTES_MAX = 64 * 1024;

/** A tar archive ends with this many blocks of zeros. */
const END_BLOCKS = 2;

interface Contents {
  readonly sum: Sha256;
  readonly start: Uint8Array;
}

/**
 * Checks what `consul snapshot save`, `nomad operator snapshot save` or `vault operator raft snapshot save` has written: a
 * tar archive. It comes decompressed and in pieces, because it can be larger than the memory.
 */
export class BackupCheck {
  readonly #archive = new TarReader();
  readonly #files = new Map<string, Contents>();
  readonly #onState: (bytes: Uint8Array) => void;

  /** `onState` is called for each piece of the state in it. */
  constructor(onState: (bytes: Uint8Array) => void = () => {}) {
    this.#onState = onState;
  }

  add(chunk: Uint8Array): void {
    for (const { name, bytes } of this.#archive.feed(chunk)) {
      const { sum, start } = this.#files.get(name) ?? { sum: new Sha256(), start: EMPTY_BYTES };
      sum.update(bytes);
      if (name === STATE) this.#onState(bytes);
      const more = bytes.subarray(0, KEPT_BYTES_MAX - start.length);
      this.#files.set(name, { sum, start: more.length === 0 ? start : concatBytes([start, more]) });
    }
  }

  /** Whether what came so far can be a backup. */
  get isBackup(): boolean {
    return this.#files.size === 0 ? !this.#archive.isDamaged : this.#files.has(DESCRIPTION);
  }

  /** Undefined if the backup does not show it. */
  get program(): Program | undefined {
    if (this.#files.has(SEALED_SUMS)) return 'Vault';
    const state = this.#start(STATE);
    // Both begin with a map in MessagePack. That of Nomad is empty.
    if (decodeUtf8(state.subarray(2, 11)) === 'LastIndex') return 'Consul';
    return state[0] === 0x80 ? 'Nomad' : undefined;
  }

  /** Call it once, at the end. `readingProblem` is why the rest could not be read. */
  report(readingProblem: string | undefined): StateReport {
    const { program } = this;
    const problems =
      readingProblem === undefined ? [...this.#problems(), ...this.#padding()] : [readingProblem];
    return {
      ok: problems.length === 0,
      facts: [...(program === undefined ? [] : [{ name: 'program', value: program }]), ...this.#facts()],
      problems,
    };
  }

  #problems(): readonly string[] {
    const sums = new Map(
      decodeUtf8(this.#start(SUMS))
        .split('\n')
        .map((line) => [line.slice(66), line.slice(0, 64)]),
    );
    return [DESCRIPTION, STATE, SUMS].flatMap((name) => {
      const file = this.#files.get(name);
      if (file === undefined) return `it has no ${name}`;
      return name === SUMS || file.sum.finish() === sums.get(name)
        ? []
        : `the checksum of ${name} does not match`;
    });
  }

  /** The programs refuse a backup with "unread uncompressed bytes remain". */
  #padding(): readonly string[] {
    return this.#archive.emptyBlocks <= END_BLOCKS
      ? []
      : [
          'it has more zeros after its end than its program accepts. Unpack it, and pack it again with tar -b1',
        ];
  }

  #facts(): readonly ForeignFact[] {
    try {
      const {
        Index: index,
        Term: term,
        Size: stateBytes,
      } = JSON.parse(tryDecodeUtf8(this.#start(DESCRIPTION)) ?? '');
      return Object.entries({ index, term, stateBytes }).map(([name, value]) => ({
        name,
        value: String(value),
      }));
    } catch {
      // Damaged, as the sums show.
      return [];
    }
  }

  #start(name: string): Uint8Array {
    return this.#files.get(name)?.start ?? EMPTY_BYTES;
  }
}
