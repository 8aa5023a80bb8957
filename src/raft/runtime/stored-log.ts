import { RaftError } from '../../lib/errors.ts';
import { APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import { getFrameBytes } from '../../logfmt/frame.ts';
import { getTermAt } from '../core/log.ts';
import type { CoreState } from '../core/state.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';
import type { LogStore, OpenedStore } from '../ports.ts';
import type { StoredLogService, StoredLogView } from '../service.ts';

/** Bounds the time that it takes to encode a page of small entries. */
const PAGE_ENTRIES_MAX = 4 * APPEND_ENTRIES_MAX;

/** Serves what is on this node's disk, committed or not, to log tools on other hosts. */
export class StoredLog implements StoredLogService {
  readonly #core: CoreState;
  readonly #storage: Pick<OpenedStore, 'store' | 'snapshots'>;

  constructor(core: CoreState, storage: Pick<OpenedStore, 'store' | 'snapshots'>) {
    this.#core = core;
    this.#storage = storage;
  }

  async readPage(from: LogIndex): Promise<{ view: StoredLogView; entries: readonly Entry[] }> {
    const core = this.#core;
    const { store, snapshots } = this.#storage;
    const files = (await snapshots.list?.()) ?? [];
    const finalThrough = Math.min(core.commitIndex, core.durableIndex);
    const start = logIndex(Math.max(from, store.firstIndex()));
    const entries = await readEntries(store, start, () => Math.min(core.durableIndex, start + PAGE_ENTRIES_MAX - 1));
    const firstIndex = store.firstIndex();
    // The log may have changed during the read. An index and a term identify an entry (§5.3).
    const isCurrent = ({ index, term }: Entry) =>
      index <= finalThrough || (index <= core.durableIndex && getTermAt(core.log, index) === term);
    if (start < firstIndex || !entries.every(isCurrent)) return await this.readPage(from);
    if (entries.length === 0 && start <= finalThrough)
      throw new RaftError('damaged', `Node ${core.options.id} has lost the file with entry ${start}.`);
    const lastIndex = Math.max(core.durableIndex, firstIndex - 1);
    const view = {
      term: core.currentTerm,
      commitIndex: Math.min(core.commitIndex, lastIndex),
      firstIndex,
      lastIndex,
      previousTerm: getTermAt(core.log, logIndex(start - 1)),
      snapshots: files.filter(({ index }) => index >= firstIndex - 1 && index <= lastIndex),
    };
    return { view, entries };
  }

  /** The file is not kept open between calls, so a slow reader cannot hold on to the next snapshot's disk space. */
  async readSnapshot(index: LogIndex, offset: number): Promise<Uint8Array> {
    const { snapshots } = this.#storage;
    const bytes = await snapshots.read(index, offset, LOG_PAGE_BYTES_MAX);
    if (bytes.length > 0 || (await snapshots.exists?.(index))) return bytes;
    throw new RaftError('compacted', `Node ${this.#core.options.id} no longer has a snapshot at index ${index}.`);
  }
}

/** Reads about `LOG_PAGE_BYTES_MAX` at most. The end is asked for before each read, because it can move. */
export async function readEntries(store: LogStore, from: LogIndex, getLastIndex: () => number): Promise<Entry[]> {
  const entries: Entry[] = [];
  for (let bytes = 0; bytes < LOG_PAGE_BYTES_MAX; ) {
    const next = logIndex(from + entries.length);
    const count = Math.min(APPEND_ENTRIES_MAX, getLastIndex() - next + 1);
    const batch = count > 0 ? await store.read(next, APPEND_BYTES_MAX, count) : [];
    if (batch.length === 0) break;
    for (const entry of batch) bytes += getFrameBytes(entry);
    entries.push(...batch);
  }
  return entries;
}
