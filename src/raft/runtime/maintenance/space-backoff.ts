import { DISK_FLOOR_BYTES } from '../../../lib/limits.ts';
import type { Clock } from '../../ports.ts';

const DELAY_MS_MIN = 1_000;
const DELAY_MS_MAX = 30_000;

/**
 * Spaces out the attempts at a snapshot that did not fit on the disk. The estimate of the room can only shorten a
 * delay: the state may be far smaller than estimated, and only an attempt shows that.
 */
export class SpaceBackoff {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #estimateRoomBytes: () => number;
  #failure: { readonly atMs: number; readonly delayMs: number; readonly roomBytes: number } | undefined;

  constructor(clock: Pick<Clock, 'nowMs'>, estimateRoomBytes: () => number) {
    this.#clock = clock;
    this.#estimateRoomBytes = estimateRoomBytes;
  }

  get isWaiting(): boolean {
    if (this.#failure === undefined) return false;
    const { atMs, delayMs, roomBytes } = this.#failure;
    const hasGainedRoom = this.#estimateRoomBytes() > Math.max(0, roomBytes + DISK_FLOOR_BYTES);
    return !hasGainedRoom && this.#clock.nowMs() < atMs + delayMs;
  }

  /**
   * The free space must have been measured since the partial file was deleted. With `roomBytesAtStart`, room that was
   * gained during the attempt counts too.
   */
  recordFailure(roomBytesAtStart = Number.POSITIVE_INFINITY): void {
    const delayMs = this.#failure === undefined ? DELAY_MS_MIN : Math.min(2 * this.#failure.delayMs, DELAY_MS_MAX);
    const roomBytes = Math.min(roomBytesAtStart, this.#estimateRoomBytes());
    this.#failure = { atMs: this.#clock.nowMs(), delayMs, roomBytes };
  }

  reset(): void {
    this.#failure = undefined;
  }
}
