import type { Prng } from '../../../lib/prng.ts';
import type { FakeNode } from './disk-directory.ts';

/** The operations of a `Disk` and of its files. */
export type DiskOperationKind =
  | 'open'
  | 'create'
  | 'rename'
  | 'unlink'
  | 'list'
  | 'mkdir'
  | 'fsyncDir'
  | 'size'
  | 'pread'
  | 'pwrite'
  | 'fdatasync'
  | 'truncate';

export interface DiskOperation {
  readonly kind: DiskOperationKind;
  readonly path: string;
  /** The number of bytes read or written; 0 for other operations. */
  readonly bytes: number;
}

/** What an operation does, and when. */
export interface OperationSteps<T> {
  /** Changes the page cache when the operation starts. */
  readonly effect: () => T;
  /** Changes the medium when the operation completes. */
  readonly finish?: () => void;
  /** Applies the partial effect of a failed operation. */
  readonly fail?: (prng: Prng) => void;
  /** How much the file grows. */
  readonly growthBytes?: () => number;
}

/** A simulated disk, as a `MountedDisk` uses it. */
export interface Medium {
  /**
   * Runs one operation of the view `mount`: `effect` on the page cache, then the delay, then `finish` on the medium.
   */
  operate<T>(mount: number, operation: DiskOperation, steps: OperationSteps<T>): Promise<T>;
  /** The file or directory at a path; undefined if there is none. */
  find(path: string): FakeNode | undefined;
  freeBytes(): number;
}
