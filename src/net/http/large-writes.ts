import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { ConnectionLimiter } from './connection-limiter.ts';

/** The leader gets this much from every node. With 8 MiB, three nodes on a busy host still lose their leader. */
const ACTIVE_BYTES_MAX = 2 * 1024 * 1024;
/** An upload that brings less than this in one poll is waiting for its sender, not for this node. */
const FLOWING_BYTES_MIN = 32 * 1024;
/** How long the bytes of an incomplete body count after they arrive, so that slow uploads do not block others. */
const ARRIVAL_MS_MAX = 25;
/** Uploads that share a link finish together. Too many at once would exceed the memory and the time for bodies. */
const UPLOADING_BYTES_MAX = 48 * 1024 * 1024;
/** An upload no longer counts toward that once it brings less than `FLOWING_BYTES_MIN` in this time. */
const UPLOAD_CHECK_MS = 250;
/** How long a write counts in its handler, so that writes do not queue up behind those that an outage holds. */
const HANDLING_MS_MAX = 2_000;

export interface LargeWrite {
  readonly socket: Socket;
  readonly client: string;
  /** The most that its body can have. */
  readonly bytesMax: number;
  startReading(): void;
}

/**
 * Bounds the bytes of large writes that a node works on. All at once, they would delay Raft's heartbeats. A write needs
 * room twice: to be read, and to be handled, because many slow uploads can finish at the same moment.
 */
export class LargeWrites {
  readonly #connections: Pick<ConnectionLimiter, 'markBusy' | 'markIdle'>;
  /** The unread writes of each client. The first client is next. */
  readonly #unread = new Map<string, LargeWrite[]>();
  /** These count in full while each poll brings more of them, since all of a body may already be in the kernel. */
  readonly #flowing = new Charges();
  readonly #arriving = new Charges();
  readonly #uploading = new Charges();
  readonly #complete = new Map<LargeWrite, () => void>();
  readonly #handling = new Charges();
  readonly #delayed = new WeakSet<LargeWrite>();

  constructor(connections: Pick<ConnectionLimiter, 'markBusy' | 'markIdle'>) {
    this.#connections = connections;
  }

  /** Calls `startReading` when it is this write's turn, unless its connection was reset. */
  add(write: LargeWrite): void {
    if (!this.#hasRoomToRead()) this.#delayed.add(write);
    this.#connections.markBusy(write.socket);
    this.#unread.set(write.client, [...(this.#unread.get(write.client) ?? []), write]);
    this.#startWaiting();
  }

  recordArrival(write: LargeWrite, bytes: number): void {
    if (!this.#arriving.has(write)) setTimeout(() => this.#release(this.#arriving, write), ARRIVAL_MS_MAX).unref();
    this.#arriving.add(write, bytes);
  }

  /**
   * Waits until a complete write may be handled. Returns false if it was delayed and its caller has closed: it could
   * replace what that caller has written since. A half-close looks the same.
   */
  async waitToHandle(write: LargeWrite, bytes: number, response: ServerResponse): Promise<boolean> {
    this.#connections.markBusy(write.socket);
    this.#flowing.delete(write);
    this.#arriving.delete(write);
    this.#uploading.delete(write);
    await new Promise<void>((resolve) => {
      this.#complete.set(write, () => resolve(this.#handling.add(write, bytes)));
      this.#startWaiting();
      if (this.#complete.has(write)) this.#delayed.add(write);
    });
    const release = (): void => {
      clearTimeout(timer);
      this.#release(this.#handling, write);
    };
    const timer = setTimeout(release, HANDLING_MS_MAX).unref();
    if (write.socket.destroyed) release();
    else response.once('close', release);
    if (!this.#delayed.has(write)) return true;
    // A close lies behind the body, and needs a read of its own.
    await waitForPoll();
    return !write.socket.destroyed && !write.socket.readableEnded;
  }

  #hasRoomToRead(): boolean {
    if (this.#uploading.bytes >= UPLOADING_BYTES_MAX) return false;
    // What has arrived of a flowing write is in both sums.
    return Math.max(this.#flowing.bytes, this.#arriving.bytes) + this.#handling.bytes < ACTIVE_BYTES_MAX;
  }

  #release(charges: Charges, write: LargeWrite): void {
    charges.delete(write);
    this.#startWaiting();
  }

  #startWaiting(): void {
    for (const [write, startHandling] of this.#complete) {
      if (this.#handling.bytes >= ACTIVE_BYTES_MAX) return;
      this.#complete.delete(write);
      startHandling();
    }
    for (const [client, writes] of this.#unread) {
      if (!this.#hasRoomToRead()) return;
      const write = writes.shift();
      this.#unread.delete(client);
      if (writes.length > 0) this.#unread.set(client, writes);
      if (write === undefined || write.socket.destroyed) continue;
      this.#connections.markIdle(write.socket);
      this.#flowing.add(write, write.bytesMax);
      void this.#releaseWhenDrained(write);
      this.#uploading.add(write, write.bytesMax);
      this.#releaseWhenSlow(write);
      write.startReading();
    }
  }

  #releaseWhenSlow(write: LargeWrite): void {
    const bytesBefore = write.socket.bytesRead;
    setTimeout(() => {
      if (write.socket.bytesRead - bytesBefore < FLOWING_BYTES_MIN) this.#release(this.#uploading, write);
      else if (this.#uploading.has(write)) this.#releaseWhenSlow(write);
    }, UPLOAD_CHECK_MS).unref();
  }

  async #releaseWhenDrained(write: LargeWrite): Promise<void> {
    let bytesBefore: number;
    do {
      bytesBefore = write.socket.bytesRead;
      await waitForPoll();
    } while (this.#flowing.has(write) && write.socket.bytesRead - bytesBefore >= FLOWING_BYTES_MIN);
    this.#release(this.#flowing, write);
  }
}

/** Resolves once the event loop has read from its sockets. The first callback can come before that. */
function waitForPoll(): Promise<void> {
  return new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
}

/** The bytes that each write is charged for, and their sum. */
class Charges {
  readonly #bytesByWrite = new Map<LargeWrite, number>();
  bytes = 0;

  has(write: LargeWrite): boolean {
    return this.#bytesByWrite.has(write);
  }

  add(write: LargeWrite, bytes: number): void {
    this.#bytesByWrite.set(write, (this.#bytesByWrite.get(write) ?? 0) + bytes);
    this.bytes += bytes;
  }

  delete(write: LargeWrite): void {
    this.bytes -= this.#bytesByWrite.get(write) ?? 0;
    this.#bytesByWrite.delete(write);
  }
}
