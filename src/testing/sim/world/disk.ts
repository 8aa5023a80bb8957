import { assert, requirePresent } from '../../../lib/assert.ts';
import { RaftError } from '../../../lib/errors.ts';
import { createPrng, nextChance, type Prng } from '../../../lib/prng.ts';
import type { Disk } from '../../../raft/storage/disk.ts';
import { splitDiskPath } from '../../../raft/storage/disk-path.ts';
import { FakeDirectory, type FakeInode, type FakeMove } from './disk-directory.ts';
import { FakeFileContent } from './disk-file.ts';
import type { DiskDevice, DiskOperation, DiskOperationKind, OperationSteps } from './disk-operation.ts';
import { MountedDisk } from './mounted-disk.ts';

export interface DiskFault {
  readonly kind: DiskOperationKind;
  /** Which operation of this kind fails, counting from now. The next one is 1. */
  readonly nth: number;
  readonly error: 'ENOSPC' | 'EIO';
}

/** A scheduled power loss or process death in the middle of an operation. */
export interface DiskInterruption {
  /** Which mutating operation is interrupted, counting from now. The next one is 1. */
  readonly nth: number;
  readonly by: 'powerLoss' | 'processDeath';
}

export interface FakeDiskOptions {
  readonly seed: number | string;
  /** Simulates latency: an operation completes when the returned promise resolves. Default: no delay. */
  readonly complete?: (operation: DiskOperation) => Promise<void> | undefined;
  /** The initial files, which are already durable. Accepts the result of `copyFiles()`. */
  readonly files?: ReadonlyMap<string, Uint8Array>;
}

const MUTATING_OPERATIONS: ReadonlySet<DiskOperationKind> = new Set([
  'create',
  'rename',
  'unlink',
  'mkdir',
  'fsyncDir',
  'pwrite',
  'fdatasync',
  'truncate',
]);

/**
 * An in-memory disk that can lose power, fill up, fail and be slow, like a real one. The same seed and operations
 * always give the same result. Storage code uses the `Disk` that `mount` returns.
 */
export class FakeDisk implements DiskDevice {
  readonly #prng: Prng;
  readonly #waitForCompletion: FakeDiskOptions['complete'];
  readonly #root = new FakeDirectory();
  readonly #moves: FakeMove[] = [];
  #spaceBytesMax = Number.POSITIVE_INFINITY;
  #currentMountId = 0;
  #mutationCount = 0;
  #faults: { readonly kind: DiskOperationKind; readonly error: DiskFault['error']; operationsLeft: number }[] = [];
  #interruption: { readonly by: DiskInterruption['by']; readonly atMutationCount: number } | undefined;

  constructor(options: FakeDiskOptions) {
    this.#prng = createPrng(options.seed);
    this.#waitForCompletion = options.complete;
    for (const [path, bytes] of options.files ?? []) this.#addDurableFile(path, bytes);
  }

  /** Returns a copy of all files as readers see them, including unsynced data. */
  copyFiles(): ReadonlyMap<string, Uint8Array> {
    return new Map(walkFiles(this.#root));
  }

  /** The number of mutating operations so far, including failed ones. An interruption can hit any of them. */
  get mutationCount(): number {
    return this.#mutationCount;
  }

  /** Creates a `Disk` for one process. After the next power loss or process death, every call on it fails. */
  mount(): Disk {
    return new MountedDisk(this, this.#currentMountId);
  }

  /** Randomly drops, tears or reorders unsynced writes. Existing mounts and open files fail from now on. */
  powerLoss(): void {
    this.processDeath();
    const unsyncedMoves = this.#moves.splice(0).filter((move) => !move.isDurable);
    this.#root.losePower(this.#prng);
    for (const move of unsyncedMoves) move.losePower(this.#prng);
  }

  /** Simulates kill -9. Existing mounts and open files fail from now on, but the page cache survives. */
  processDeath(): void {
    this.#currentMountId++;
    this.#faults = [];
    this.#interruption = undefined;
  }

  /** Makes a single future operation fail. */
  scheduleFault(fault: DiskFault): void {
    assert(fault.nth >= 1, 'The first operation is number 1');
    this.#faults.push({ kind: fault.kind, error: fault.error, operationsLeft: fault.nth });
  }

  scheduleInterruption(interruption: DiskInterruption): void {
    assert(interruption.nth >= 1, 'The first operation is number 1');
    this.#interruption = { by: interruption.by, atMutationCount: this.#mutationCount + interruption.nth };
  }

  /** Sets the maximum total size of all files, which is unlimited at first. */
  limitSpace(bytesMax: number): void {
    this.#spaceBytesMax = bytesMax;
  }

  async runOperation<T>(mountId: number, operation: DiskOperation, steps: OperationSteps<T>): Promise<T> {
    this.#assertMounted(mountId, operation);
    const interruption = this.#countMutation(operation.kind);
    if (interruption !== undefined) this.#crashDuringOperation(interruption, steps);
    this.#assertMounted(mountId, operation);
    const errorCode = this.#takeDueFault(operation.kind) ?? this.#findSpaceError(steps.getGrowthBytes?.() ?? 0);
    if (errorCode !== undefined) {
      steps.fail?.(this.#prng);
      throw createFaultError(operation, errorCode);
    }
    const result = steps.effect();
    await this.#waitForCompletion?.(operation);
    this.#assertMounted(mountId, operation);
    steps.finish?.();
    return result;
  }

  find(path: string): FakeInode | undefined {
    let inode: FakeInode | undefined = this.#root;
    for (const name of splitDiskPath(path)) inode = inode instanceof FakeDirectory ? inode.get(name) : undefined;
    return inode;
  }

  recordMove(move: FakeMove): void {
    this.#moves.push(move);
  }

  getUsedBytes(): number {
    return computeTotalSize(this.#root);
  }

  getFreeBytes(): number {
    return this.#spaceBytesMax - this.getUsedBytes();
  }

  #addDurableFile(path: string, bytes: Uint8Array): void {
    let directory = this.#root;
    const names = [...splitDiskPath(path)];
    const fileName = requirePresent(names.pop(), 'a name');
    for (const name of names) {
      const existing = directory.get(name);
      const subdirectory = existing instanceof FakeDirectory ? existing : new FakeDirectory();
      if (subdirectory !== existing) directory.set(name, subdirectory);
      directory.syncThrough(directory.changeCount);
      directory = subdirectory;
    }
    const content = new FakeFileContent();
    content.write(0, bytes);
    content.syncThrough(content.changeCount);
    directory.set(fileName, content);
    directory.syncThrough(directory.changeCount);
  }

  /** Counts a mutating operation. Returns the cause of the interruption that is scheduled for it, if any. */
  #countMutation(kind: DiskOperationKind): DiskInterruption['by'] | undefined {
    if (!MUTATING_OPERATIONS.has(kind)) return undefined;
    this.#mutationCount++;
    return this.#interruption?.atMutationCount === this.#mutationCount ? this.#interruption.by : undefined;
  }

  /** Crashes during an operation. The operation may or may not have reached the page cache, and from there the disk. */
  #crashDuringOperation(cause: DiskInterruption['by'], steps: OperationSteps<unknown>): void {
    this.#interruption = undefined;
    if (nextChance(this.#prng, 0.8)) steps.effect();
    if (cause === 'powerLoss') this.powerLoss();
    else this.processDeath();
  }

  #assertMounted(mountId: number, operation: DiskOperation): void {
    if (mountId === this.#currentMountId) return;
    throw new RaftError(
      'disk-failed',
      `Cannot ${operation.kind} ${operation.path}: the process that mounted this disk has exited.`,
    );
  }

  #takeDueFault(kind: DiskOperationKind): DiskFault['error'] | undefined {
    const matching = this.#faults.filter((fault) => fault.kind === kind);
    for (const fault of matching) fault.operationsLeft--;
    const dueFault = matching.find((fault) => fault.operationsLeft === 0);
    this.#faults = this.#faults.filter((fault) => fault.operationsLeft > 0);
    return dueFault?.error;
  }

  #findSpaceError(growthBytes: number): DiskFault['error'] | undefined {
    if (growthBytes === 0 || this.#spaceBytesMax === Number.POSITIVE_INFINITY) return undefined;
    return this.getUsedBytes() + growthBytes > this.#spaceBytesMax ? 'ENOSPC' : undefined;
  }
}

function* walkFiles(directory: FakeDirectory, prefix = ''): Generator<[string, Uint8Array]> {
  for (const name of directory.names) {
    const inode = directory.get(name);
    if (inode instanceof FakeDirectory) yield* walkFiles(inode, `${prefix}${name}/`);
    else if (inode !== undefined) yield [`${prefix}${name}`, inode.read(0, inode.size)];
  }
}

function computeTotalSize(inode: FakeInode): number {
  if (inode instanceof FakeFileContent) return inode.size;
  return inode.inodes.reduce((sum, child) => sum + computeTotalSize(child), 0);
}

function createFaultError(operation: DiskOperation, errorCode: DiskFault['error']): RaftError {
  const subject = `Cannot ${operation.kind} ${operation.path}`;
  if (errorCode === 'ENOSPC') return new RaftError('disk-full', `${subject}: no space left (ENOSPC).`);
  return new RaftError('disk-failed', `${subject}: input/output error (EIO).`);
}
