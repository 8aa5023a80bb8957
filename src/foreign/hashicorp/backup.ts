import type { StateReport } from '../../inspect/model/log-format.ts';
import type { Program, StateMetadata } from '../../inspect/model/metadata.ts';
import { concatBytes, decodeUtf8, EMPTY_BYTES, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { createSha256 } from '../containers/sha256.ts';
import { TarReader } from '../containers/tar.ts';
import { quote } from './command-summary.ts';

/** The files in a backup: the two files of a snapshot, and their checksums. */
const META_FILE = 'meta.json';
const STATE_FILE = 'state.bin';
const CHECKSUMS_FILE = 'SHA256SUMS';

/** The checksums encrypted with Vault's key. Only Vault writes this file. */
const SEALED_CHECKSUMS_FILE = 'SHA256SUMS.sealed';

const FILE_NAMES: readonly string[] = [META_FILE, STATE_FILE, CHECKSUMS_FILE, SEALED_CHECKSUMS_FILE];

/** Matches the ID of a root key whose key material `nomad operator snapshot save -redact` has removed. */
const REDACTED_KEY_PATTERN = /KeyID.{2,3}[0-9a-f-]{36} \[REDACTED\]/s;
const REDACTED_KEY_BYTES_MAX = 64;

/** How much of each file is kept. The start of `state.bin` identifies the program; the other files fit entirely. */
const RETAINED_PREFIX_BYTES_MAX = 64 * 1024;

/** A tar archive ends with this many blocks of zeros. */
const END_BLOCKS = 2;

interface ArchivedFile {
  readonly hash: ReturnType<typeof createSha256>;
  readonly prefix: Uint8Array;
}

/**
 * Checks the tar archive written by `consul snapshot save`, `nomad operator snapshot save` or `vault operator raft
 * snapshot save`. It is fed decompressed and in chunks, because it can be larger than memory.
 */
export class BackupChecker {
  readonly #archive = new TarReader();
  readonly #files = new Map<string, ArchivedFile>();
  readonly #onStateChunk: (bytes: Uint8Array) => void;
  /** The last bytes of `state.bin` so far, because a redacted key can span two chunks. */
  #stateTail = '';
  #isRedacted = false;

  constructor(onStateChunk: (bytes: Uint8Array) => void = () => {}) {
    this.#onStateChunk = onStateChunk;
  }

  feed(chunk: Uint8Array): void {
    for (const { name, bytes } of this.#archive.feed(chunk)) {
      const { hash, prefix } = this.#files.get(name) ?? { hash: createSha256(), prefix: EMPTY_BYTES };
      hash.update(bytes);
      if (name === STATE_FILE) this.#feedState(bytes);
      const prefixExtension = bytes.subarray(0, RETAINED_PREFIX_BYTES_MAX - prefix.length);
      this.#files.set(name, {
        hash,
        prefix: prefixExtension.length === 0 ? prefix : concatBytes([prefix, prefixExtension]),
      });
    }
  }

  #feedState(bytes: Uint8Array): void {
    this.#onStateChunk(bytes);
    const text = this.#stateTail + Buffer.from(bytes).toString('latin1');
    this.#isRedacted ||= REDACTED_KEY_PATTERN.test(text);
    this.#stateTail = text.slice(-REDACTED_KEY_BYTES_MAX);
  }

  /** False once the input is known not to be a backup, which is a tar archive that starts with one of its files. */
  get mayBeBackup(): boolean {
    if (this.#files.size === 0) return !this.#archive.isDamaged;
    return FILE_NAMES.some((name) => this.#files.has(name) || this.#files.has(`./${name}`));
  }

  get program(): Program | undefined {
    if (this.#files.has(SEALED_CHECKSUMS_FILE)) return 'Vault';
    const state = this.#getFilePrefix(STATE_FILE);
    // The state starts with a MessagePack map. Consul's has the key `LastIndex` at byte 2; Nomad's is empty (0x80).
    if (decodeUtf8(state.subarray(2, 11)) === 'LastIndex') return 'Consul';
    return state[0] === 0x80 ? 'Nomad' : undefined;
  }

  /** Call once, at the end. `readFailure` is the reason why the rest of the file could not be read, if any. */
  finish(readFailure: string | undefined): StateReport {
    const { program } = this;
    const problems = readFailure === undefined ? [...this.#checkFiles(), ...this.#checkPadding()] : [readFailure];
    return {
      ok: problems.length === 0,
      metadata: { program, ...this.#parseMeta(), redacted: this.#isRedacted && program === 'Nomad' },
      problems,
    };
  }

  /** Consul, Nomad and Vault reject any other file in the archive, and any other line in `SHA256SUMS`. */
  #checkFiles(): readonly string[] {
    const otherName = [...this.#files.keys()].find((name) => !FILE_NAMES.includes(name));
    if (otherName !== undefined) return [`it has the file ${quote(otherName)}, which makes a restore fail`];
    const missingNames = [META_FILE, STATE_FILE, CHECKSUMS_FILE].filter((name) => !this.#files.has(name));
    if (missingNames.length > 0) return missingNames.map((name) => `it has no ${name}`);
    const lines = decodeUtf8(this.#getFilePrefix(CHECKSUMS_FILE)).trimEnd().split('\n');
    // Each line has a checksum, spaces and a file name.
    const checksums = lines.map((line) => line.trim().split(/\s+/));
    if (checksums.some(([, name]) => name !== META_FILE && name !== STATE_FILE))
      return [`its ${CHECKSUMS_FILE} has a line that is not for ${META_FILE} or ${STATE_FILE}`];
    return [META_FILE, STATE_FILE].flatMap((name) => {
      const listed = new Set(checksums.filter((fields) => fields[1] === name).map(([sum]) => sum?.toLowerCase()));
      const isMatch = listed.size === 1 && listed.has(this.#files.get(name)?.hash.digest('hex'));
      return isMatch ? [] : `the checksum of ${name} does not match`;
    });
  }

  /** Consul, Nomad and Vault reject extra zeros after the archive, with "unread uncompressed bytes remain". */
  #checkPadding(): readonly string[] {
    return this.#archive.zeroBlockCount <= END_BLOCKS
      ? []
      : ['it has more trailing zeros than a restore accepts. Unpack it, and pack it again with tar -b1'];
  }

  #parseMeta(): StateMetadata {
    try {
      const meta = JSON.parse(tryDecodeUtf8(this.#getFilePrefix(META_FILE)) ?? '');
      return { index: BigInt(meta.Index), term: BigInt(meta.Term), stateBytes: Number(meta.Size) };
    } catch {
      // The file is damaged, which the checksums already report.
      return {};
    }
  }

  #getFilePrefix(name: string): Uint8Array {
    return this.#files.get(name)?.prefix ?? EMPTY_BYTES;
  }
}
