import { closeSync, openSync, writeFileSync } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { classifyDiskError, createWriteError, describeSystemError } from '../../lib/fs-errors.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { headerLine, OverviewEncoder, type RecordingHeader } from './format.ts';

/**
 * Writes a recording to a new file, an overview at a time, so that a crash loses one at most. Errors: `cannot-create`,
 * `disk-full`, `disk-failed`.
 */
export class RecordingWriter {
  readonly #path: string;
  readonly #file: number;
  readonly #encoder = new OverviewEncoder();

  constructor(path: string, header: RecordingHeader) {
    this.#path = path;
    try {
      this.#file = openSync(path, 'wx');
    } catch (error) {
      throw createWriteError(path, error);
    }
    this.#write(headerLine(header));
  }

  add(overview: ClusterOverview): void {
    this.#write(this.#encoder.line(overview));
  }

  close(): void {
    closeSync(this.#file);
  }

  #write(line: string): void {
    try {
      writeFileSync(this.#file, line);
    } catch (error) {
      throw new RaftError(
        classifyDiskError(error),
        `Could not write ${this.#path}: ${describeSystemError(error)}.`,
        {
          suggestions: ['The file has what was recorded until then. Record to another disk.'],
          cause: error,
        },
      );
    }
  }
}
