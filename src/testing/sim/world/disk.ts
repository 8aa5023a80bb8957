import { assert, assertNever, requirePresent } from '../../../lib/assert.ts';
import { RaftError } from '../../../lib/errors.ts';
import { createPrng, nextChance, type Prng } from '../../../lib/prng.ts';
import type { Disk } from '../../../raft/storage/disk.ts';
import { splitDiskPath } from '../../../raft/storage/disk-path.ts';
import { FakeDirectory, type FakeNode } from './disk-directory.ts';
import { FakeFileContent } from './disk-file.ts';
import type { DiskOperation, DiskOperationKind, Medium, OperationSteps } from './disk-operation.ts';
import { MountedDisk } from './mounted-disk.ts';

/** A planned failure of an operation. */
export interface DiskFault {
  readonly kind: DiskOperationKind;
  /** Which operation of this kind fails, counted from now; the first is 1. */
  readonly nth: number;
  readonly error: 'ENOSPC' | 'EIO';
}

/** A planned power loss or process death during an operation. */
export interface DiskInterruption {
  /** Which operation that changes the disk is interrupted, counted from now; the first is 1. */
  readonly nth: number;
  readonly by: 'powerLoss' | 'processDeath';
}

export interface FakeDiskOptions {
  /** The seed for all random choices of the disk. */
  readonly seed: number | string;
  /**
   * Delays the completion of an operation until it resolves. The page cache changes when the operation starts. By
   * default there is no delay.
   */
  readonly complete?: (operation: DiskOperation) => Promise<void> | undefined;
  /** The maximum total size of all files; unlimited by default. */
  readonly spaceBytesMax?: number;
  /** The initial files, which are durable. Accepts the result of `files()`. */
  readonly files?: ReadonlyMap<string, Uint8Array>;
}

const CHANGING: ReadonlySet<DiskOperationKind> = new Set([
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
 * An in-memory disk that can lose power, fill up, fail and be slow, as real ones do. The same seed and operations
 * always give the same result. Storage uses the `Disk` from `mount`.
 */
export class FakeDisk implements Medium {
  readonly #prng: Prng;
  readonly #complete: ((operation: DiskOperation) => Promise<void> | undefined) | undefined;
  readonly #root = new FakeDirectory();
  #spaceBytesMax: number;
  #mountCount = 0;
  #changingCount = 0;
  #faults: { readonly kind: DiskOperationKind; readonly error: DiskFault['error']; left: number }[] = [];
  #interruption: { readonly by: DiskInterruption['by']; readonly at: number } | undefined;

  constructor(options: FakeDiskOptions) {
    this.#prng = createPrng(options.seed);
    this.#complete = options.complete;
    this.#spaceBytesMax = options.spaceBytesMax ?? Number.POSITIVE_INFINITY;
    for (const [path, bytes] of options.files ?? []) this.#put(path, bytes);
  }

  /** A copy of all files, as readers see them. */
  files(): ReadonlyMap<string, Uint8Array> {
    return new Map(filesIn(this.#root));
  }

  /**
   * The number of operations so far that change the disk, including failed ones. An interruption can hit any of them.
   */
  get changingCount(): number {
    return this.#changingCount;
  }

  /** Creates a `Disk` for one process. After the next power loss or process death, every call on it fails. */
  mount(): Disk {
    return new MountedDisk(this, this.#mountCount);
  }

  /** Drops, tears or reorders everything that was not synced. Existing mounts and open files fail from now on. */
  powerLoss(): void {
    this.#endMounts();
    this.#root.losePower(this.#prng);
  }

  /**
   * Simulates the death of the process (kill -9). Existing mounts and open files fail from now on, but the page cache
   * survives.
   */
  processDeath(): void {
    this.#endMounts();
  }

  /** Plans a failure of a single operation. */
  fail(fault: DiskFault): void {
    assert(fault.nth >= 1, 'The first operation is number 1');
    this.#faults.push({ kind: fault.kind, error: fault.error, left: fault.nth });
  }

  /** Plans a power loss or process death during an operation. */
  interrupt(interruption: DiskInterruption): void {
    assert(interruption.nth >= 1, 'The first operation is number 1');
    this.#interruption = { by: interruption.by, at: this.#changingCount + interruption.nth };
  }

  /** Sets the maximum total size of all files. */
  limitSpace(bytesMax: number): void {
    this.#spaceBytesMax = bytesMax;
  }

  async operate<T>(mount: number, operation: DiskOperation, steps: OperationSteps<T>): Promise<T> {
    this.#assertMounted(mount, operation);
    const interruption = this.#countChange(operation.kind);
    if (interruption !== undefined) this.#interruptNow(interruption, steps);
    this.#assertMounted(mount, operation);
    const fault = this.#takeFault(operation.kind) ?? this.#spaceFault(steps.growthBytes?.() ?? 0);
    if (fault !== undefined) {
      steps.fail?.(this.#prng);
      throw faultError(operation, fault);
    }
    const result = steps.effect();
    await this.#complete?.(operation);
    this.#assertMounted(mount, operation);
    steps.finish?.();
    return result;
  }

  find(path: string): FakeNode | undefined {
    let node: FakeNode | undefined = this.#root;
    for (const name of splitDiskPath(path)) node = node instanceof FakeDirectory ? node.get(name) : undefined;
    return node;
  }

  /** The total size of all files. */
  usedBytes(): number {
    return sizeOf(this.#root);
  }

  freeBytes(): number {
    return this.#spaceBytesMax - this.usedBytes();
  }

  #put(path: string, bytes: Uint8Array): void {
    let directory = this.#root;
    const names = [...splitDiskPath(path)];
    const last = requirePresent(names.pop(), 'a name');
    for (const name of names) {
      const known = directory.get(name);
      const next = known instanceof FakeDirectory ? known : new FakeDirectory();
      if (next !== known) directory.set(name, next);
      directory.syncThrough(directory.changeCount);
      directory = next;
    }
    const content = new FakeFileContent();
    content.write(0, bytes);
    content.syncThrough(content.changeCount);
    directory.set(last, content);
    directory.syncThrough(directory.changeCount);
  }

  #countChange(kind: DiskOperationKind): DiskInterruption['by'] | undefined {
    if (!CHANGING.has(kind)) return undefined;
    this.#changingCount++;
    return this.#interruption?.at === this.#changingCount ? this.#interruption.by : undefined;
  }

  /** The interrupted operation may or may not have reached the page cache, and from there the medium. */
  #interruptNow(by: DiskInterruption['by'], steps: OperationSteps<unknown>): void {
    this.#interruption = undefined;
    if (nextChance(this.#prng, 0.8)) steps.effect();
    if (by === 'powerLoss') this.powerLoss();
    else this.processDeath();
  }

  #endMounts(): void {
    this.#mountCount++;
    this.#faults = [];
    this.#interruption = undefined;
  }

  #assertMounted(mount: number, operation: DiskOperation): void {
    if (mount === this.#mountCount) return;
    throw new RaftError(
      'disk-failed',
      `Cannot ${operation.kind} ${operation.path}: the process that mounted this disk has ended.`,
    );
  }

  #takeFault(kind: DiskOperationKind): DiskFault['error'] | undefined {
    const due = this.#faults.filter((fault) => fault.kind === kind);
    for (const fault of due) fault.left--;
    const hit = due.find((fault) => fault.left === 0);
    this.#faults = this.#faults.filter((fault) => fault.left > 0);
    return hit?.error;
  }

  #spaceFault(growthBytes: number): DiskFault['error'] | undefined {
    if (growthBytes === 0 || this.#spaceBytesMax === Number.POSITIVE_INFINITY) return undefined;
    return this.usedBytes() + growthBytes > this.#spaceBytesMax ? 'ENOSPC' : undefined;
  }
}

function* filesIn(directory: FakeDirectory, prefix = ''): Generator<[string, Uint8Array]> {
  for (const name of directory.names) {
    const node = directory.get(name);
    if (node instanceof FakeDirectory) yield* filesIn(node, `${prefix}${name}/`);
    else if (node !== undefined) yield [`${prefix}${name}`, node.read(0, node.size).slice()];
  }
}

function sizeOf(node: FakeNode): number {
  if (node instanceof FakeFileContent) return node.size;
  return node.nodes.reduce((sum, child) => sum + sizeOf(child), 0);
}

function faultError(operation: DiskOperation, fault: DiskFault['error']): RaftError {
  const subject = `Cannot ${operation.kind} ${operation.path}`;
  switch (fault) {
    case 'ENOSPC':
      return new RaftError('disk-full', `${subject}: no space left (ENOSPC).`);
    case 'EIO':
      return new RaftError('disk-failed', `${subject}: input/output error (EIO).`);
    default:
      return assertNever(fault, 'fault');
  }
}
