import { RaftError, toRaftError } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { type LogIndex, logIndex } from '../../model/brands.ts';
import type { Clock, LogStore, SnapshotStore } from '../../ports.ts';
import type { Snapshotter } from './snapshotter.ts';

const PART_BYTES_MAX = 256 * 1024;
const PART_ENTRIES_MAX = 4_096;

/** The pause after each part. It limits the load to about 1 MiB per second. */
const PAUSE_MS = 250;
/** The pause after a complete pass. */
const REST_MS = 10_000;

export interface ScrubberParts {
  readonly store: Pick<LogStore, 'firstIndex' | 'read'>;
  readonly snapshots: Pick<SnapshotStore, 'scrub'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly snapshotter: Pick<Snapshotter, 'renew'>;
  /** The log is damaged. */
  failed(reason: RaftError): void;
}

/**
 * Rereads the log and the newest snapshot again and again, so that damage is found while the other copies are good. Disks
 * can lose data that is not read for years.
 */
export class Scrubber {
  readonly #parts: ScrubberParts;
  #isStopped = false;
  #endPause = (): void => {};

  constructor(parts: ScrubberParts) {
    this.#parts = parts;
  }

  /** Resolves after `stop`, or when the log is damaged. */
  async start(): Promise<void> {
    const { snapshots, logger, snapshotter, failed } = this.#parts;
    try {
      for (;;) {
        await this.#pause(REST_MS);
        await this.#readLog();
        if (await snapshots.scrub(() => this.#pause(PAUSE_MS))) continue;
        logger.warn('The newest snapshot is damaged. The node saves another one.');
        snapshotter.renew();
      }
    } catch (error) {
      if (!this.#isStopped) failed(toRaftError(error));
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#endPause();
  }

  async #readLog(): Promise<void> {
    const { store } = this.#parts;
    let next: LogIndex = store.firstIndex();
    for (;;) {
      // Snapshots delete the beginning of the log.
      next = logIndex(Math.max(next, store.firstIndex()));
      const entries = await store.read(next, PART_BYTES_MAX, PART_ENTRIES_MAX);
      const last = entries.at(-1);
      if (last === undefined) return;
      next = logIndex(last.index + 1);
      await this.#pause(PAUSE_MS);
    }
  }

  #pause(durationMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const stopped = (): void => reject(new RaftError('stopping', 'The node has stopped.'));
      if (this.#isStopped) return stopped();
      const cancel = this.#parts.clock.after(durationMs, resolve);
      this.#endPause = () => {
        cancel();
        stopped();
      };
    });
  }
}
