import { closeSync, openSync, writeFileSync } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { classifyDiskError, createWriteError, describeSystemError } from '../../lib/fs-errors.ts';
import { PRIVATE_FILE_MODE } from '../../lib/sys/owner.ts';
import { RESERVATION_PREFIX } from '../../raft/model/lock.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { encodeRecordingHeader, OverviewEncoder, type RecordingHeader } from './format.ts';

/** Writes overviews unbuffered, so a crash loses at most one. Throws `cannot-create`, `disk-full`, `disk-failed`. */
export class RecordingWriter {
  readonly #path: string;
  readonly #fd: number;
  readonly #encoder = new OverviewEncoder();

  constructor(path: string, header: RecordingHeader) {
    this.#path = path;
    try {
      this.#fd = openSync(path, 'wx', PRIVATE_FILE_MODE);
    } catch (error) {
      throw createWriteError(path, error);
    }
    this.#write(encodeRecordingHeader(header));
  }

  add(overview: ClusterOverview): void {
    // People share recordings, and the names and owners of locks are the users' data.
    const { locks } = overview;
    const first = locks?.first.filter(({ name }) => name.startsWith(RESERVATION_PREFIX)) ?? [];
    this.#write(this.#encoder.encode(locks === undefined ? overview : { ...overview, locks: { ...locks, first } }));
  }

  close(): void {
    closeSync(this.#fd);
  }

  #write(line: string): void {
    try {
      writeFileSync(this.#fd, line);
    } catch (error) {
      throw new RaftError(classifyDiskError(error), `Could not write ${this.#path}: ${describeSystemError(error)}.`, {
        suggestions: ['The file contains the recording up to this error. Record to another disk.'],
        cause: error,
      });
    }
  }
}
