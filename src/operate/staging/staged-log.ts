import { appendFileSync, mkdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type LogLocation, locateLog } from '../../inspect/log/locate.ts';
import { verifySnapshotFile } from '../../inspect/log/snapshot-file.ts';
import { assert, requirePresent } from '../../lib/assert.ts';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { SEGMENT_BYTES_MAX } from '../../lib/limits.ts';
import { createCopyError, createSpaceCheck, createTempDirectory } from '../../lib/sys/temp-copy.ts';
import { encodeFrames, getFrameBytes } from '../../logfmt/frame.ts';
import { encodeIdentity, IDENTITY_FORMAT_VERSION, type NodeIdentity } from '../../logfmt/identity.ts';
import { encodeCheckedJson } from '../../logfmt/json-file.ts';
import { encodeCommitHint } from '../../logfmt/records.ts';
import { logIndex } from '../../raft/model/brands.ts';
import type { Entry, LogExtent } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import {
  COMMIT_FILE,
  getIncomingSnapshotPath,
  getSnapshotPath,
  LOG_DIRECTORY,
  NODE_FILE,
  SNAPSHOT_DIRECTORY,
  STARTUP_FILE,
} from '../../raft/storage/layout.ts';
import { Segment } from '../../raft/storage/segment.ts';

interface StagedLogOptions {
  /** What every output calls the log, such as the path of a backup. */
  readonly name: string;
  /** The node that owns the log, and its cluster. */
  readonly identity?: Omit<NodeIdentity, 'formatVersion'> | undefined;
  /** The name of the state machine. Without it, readers infer it from the snapshot or the first command. */
  readonly machine?: string | undefined;
}

/**
 * A private copy of a log, laid out as a data directory for the offline readers. It is removed when the process exits.
 * Changes are synchronous, so that none is pending at that moment. Errors: `disk-full`, `disk-failed`, `cannot-create`.
 */
export class StagedLog {
  readonly dir: string;
  readonly #name: string;
  readonly #requireSpace: (bytes: number) => void;
  /** Never empty: readers need a file even for a log without entries. */
  readonly #segments: Segment[] = [];
  #commitIndex = 0;
  #snapshotIndex: number | undefined;

  constructor({ name, identity, machine }: StagedLogOptions) {
    this.#name = name;
    this.dir = createTempDirectory(name);
    this.#requireSpace = createSpaceCheck(name);
    for (const directory of [LOG_DIRECTORY, SNAPSHOT_DIRECTORY]) this.#change(directory, mkdirSync);
    if (identity) this.#appendTo(NODE_FILE, encodeIdentity({ ...identity, formatVersion: IDENTITY_FORMAT_VERSION }));
    if (machine) this.#appendTo(STARTUP_FILE, encodeCheckedJson({ machine }));
    this.#startSegment(1);
  }

  get firstIndex(): number {
    return requirePresent(this.#segments[0], 'a segment').firstIndex;
  }

  /** `firstIndex - 1` if the log is empty. */
  get lastIndex(): number {
    return this.#lastSegment.lastIndex;
  }

  /** Undefined unless a snapshot is staged. */
  get snapshotIndex(): number | undefined {
    return this.#snapshotIndex;
  }

  /** Lists the current files for the readers, under the log's name. */
  async locate(): Promise<LogLocation> {
    return { ...(await locateLog(this.dir)), path: this.#name, isStaged: true };
  }

  /** The entries must continue the log, unless it is empty. With `extents`, the files are divided like the node's. */
  append(entries: readonly Entry[], extents?: readonly LogExtent[]): void {
    const [first] = entries;
    if (first === undefined) return;
    if (this.lastIndex < this.firstIndex && first.index !== this.firstIndex) this.reset(first.index);
    assert(first.index === this.lastIndex + 1, 'The entries do not continue the staged log');
    if (!extents && this.#lastSegment.endOffset >= SEGMENT_BYTES_MAX) this.#startSegment(first.index);
    for (const { segment } of extents ?? []) {
      if (segment < first.index || segment === this.#lastSegment.firstIndex) continue;
      this.#appendToSegment(entries.slice(this.lastIndex + 1 - first.index, segment - first.index));
      this.#startSegment(segment);
    }
    this.#appendToSegment(entries.slice(this.lastIndex + 1 - first.index));
  }

  /** Takes over the entries of a log that ends where this one begins. */
  prepend(earlier: StagedLog): void {
    assert(earlier.lastIndex + 1 === this.firstIndex, 'The entries do not precede the staged log');
    // Backwards, so that the files never have a gap.
    for (const segment of earlier.#segments.splice(0).reverse()) {
      this.#change(segment.path, (path) => renameSync(join(earlier.dir, segment.path), path));
      this.#segments.unshift(segment);
    }
    earlier.#startSegment(1);
  }

  /** Removes all entries and the snapshot. */
  clear(): void {
    this.#removeSnapshot();
    this.reset();
  }

  /** Leaves a gap before `index`. Readers list the entries on both sides of it, but cannot replay across it. */
  skipTo(index: number): void {
    if (this.lastIndex < this.firstIndex) this.reset(index);
    else this.#startSegment(index);
  }

  /** Removes the entry at `index` and all later ones. */
  truncateFrom(index: number): void {
    if (index > this.lastIndex) return;
    if (index < this.firstIndex) return this.reset(index);
    this.setCommitIndex(Math.min(this.#commitIndex, index - 1));
    for (; this.#lastSegment.firstIndex > index; this.#segments.pop()) this.#change(this.#lastSegment.path, rmSync);
    this.#lastSegment.truncateFrom(logIndex(index));
    this.#change(this.#lastSegment.path, (path) => truncateSync(path, this.#lastSegment.endOffset));
  }

  /** Removes the segments that end before `index`, except the last one, and a snapshot that needed them. */
  dropBefore(index: number): void {
    const count = this.#segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
    for (const { path } of this.#segments.splice(0, count)) this.#change(path, rmSync);
    if ((this.#snapshotIndex ?? 0) + 1 < this.firstIndex) this.#removeSnapshot();
  }

  /** Removes all entries, and the snapshot unless a log that begins at `firstIndex` continues it. */
  reset(firstIndex = 1): void {
    this.setCommitIndex(0);
    for (const { path } of this.#segments.splice(0)) this.#change(path, rmSync);
    this.#startSegment(firstIndex);
    this.dropBefore(firstIndex);
  }

  /** Records at most `lastIndex`, because readers take a log that ends before its commit index for damaged. */
  setCommitIndex(index: number): void {
    const commitIndex = Math.min(index, this.lastIndex);
    if (commitIndex === this.#commitIndex) return;
    this.#change(COMMIT_FILE, (path) => {
      writeFileSync(`${path}.new`, encodeCommitHint(logIndex(commitIndex)), { mode: 0o600 });
      renameSync(`${path}.new`, path);
    });
    this.#commitIndex = commitIndex;
  }

  /** Verifies a snapshot file, which then replaces the staged one. Also throws `damaged`, and any error of `chunks`. */
  async writeSnapshot(index: number, chunks: AsyncIterable<Uint8Array>): Promise<SnapshotInfo> {
    const incoming = getIncomingSnapshotPath(logIndex(index));
    try {
      this.#appendTo(incoming, EMPTY_BYTES);
      for await (const chunk of chunks) this.#appendTo(incoming, chunk);
      const info = await verifySnapshotFile(join(this.dir, incoming));
      if (info?.index !== index)
        throw new RaftError('damaged', `The snapshot of ${this.#name} at index ${index} is damaged.`);
      this.#removeSnapshot();
      this.#change(incoming, (path) => renameSync(path, join(this.dir, getSnapshotPath(logIndex(index)))));
      this.#snapshotIndex = index;
      return info;
    } finally {
      this.#change(incoming, (path) => rmSync(path, { force: true }));
    }
  }

  get #lastSegment(): Segment {
    return requirePresent(this.#segments.at(-1), 'a segment');
  }

  #startSegment(firstIndex: number): void {
    const segment = new Segment(logIndex(firstIndex));
    this.#appendTo(segment.path, EMPTY_BYTES);
    this.#segments.push(segment);
  }

  #appendToSegment(entries: readonly Entry[]): void {
    this.#appendTo(this.#lastSegment.path, encodeFrames(entries));
    for (const entry of entries) this.#lastSegment.append(getFrameBytes(entry));
  }

  #removeSnapshot(): void {
    if (this.#snapshotIndex !== undefined) this.#change(getSnapshotPath(logIndex(this.#snapshotIndex)), rmSync);
    this.#snapshotIndex = undefined;
  }

  #appendTo(file: string, bytes: Uint8Array): void {
    this.#requireSpace(bytes.length);
    this.#change(file, (path) => appendFileSync(path, bytes, { mode: 0o600 }));
  }

  #change(file: string, action: (path: string) => void): void {
    try {
      action(join(this.dir, file));
    } catch (cause) {
      throw createCopyError(this.#name, cause);
    }
  }
}
