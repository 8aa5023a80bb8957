import type { Prng } from '../../../lib/prng.ts';
import type { FakeInode, FakeMove } from './disk-directory.ts';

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
  readonly byteCount: number;
}

/** The phases of one simulated disk operation. */
export interface OperationSteps<T> {
  /** Updates the page cache when the operation starts. */
  readonly effect: () => T;
  /** Updates the durable state when the operation completes. */
  readonly finish?: () => void;
  /** Applies the partial effect of a failed operation. */
  readonly fail?: (prng: Prng) => void;
  /** Returns how many bytes the operation adds to its file. The operation fails if the disk has less free space. */
  readonly getGrowthBytes?: () => number;
}

/** The simulated disk as a `MountedDisk` uses it. After a crash, operations with the old `mountId` fail. */
export interface DiskDevice {
  /** Runs `steps.effect`, waits for the simulated delay, then runs `steps.finish`. */
  runOperation<T>(mountId: number, operation: DiskOperation, steps: OperationSteps<T>): Promise<T>;
  find(path: string): FakeInode | undefined;
  recordMove(move: FakeMove): void;
  getFreeBytes(): number;
}
