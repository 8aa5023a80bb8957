import { RaftError } from '../../lib/errors.ts';
import { APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import type { CoreState } from '../core/state.ts';
import type { SessionMachine } from '../machine/sessions.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';
import type { LogStore } from '../ports.ts';
import type { LogPage } from '../service.ts';
import type { Applier } from './applier.ts';

export interface LogPageParts {
  readonly core: Pick<CoreState, 'durableIndex' | 'leaderId' | 'leaderCommit' | 'commitIndex'>;
  readonly applier: Pick<Applier, 'lastApplied'>;
  readonly machine: Pick<SessionMachine, 'hash'>;
  readonly store: Pick<LogStore, 'read' | 'firstIndex'>;
}

/** Reads one page of committed entries from the local log: see `RaftService.readLog`. */
export async function readCommittedPage(
  { core, applier, machine, store }: LogPageParts,
  from: LogIndex,
): Promise<LogPage> {
  const { lastApplied } = applier;
  const hash = from > lastApplied ? undefined : machine.hash();
  const commitIndex = core.leaderId === null ? null : logIndex(Math.max(core.commitIndex, core.leaderCommit));
  const entries: Entry[] = [];
  let next: number = from;
  // Beyond `durableIndex`, the disk may still contain entries from a former leader.
  const countRemaining = () => Math.min(lastApplied, core.durableIndex) - next + 1;
  for (let bytes = 0; countRemaining() > 0 && bytes < LOG_PAGE_BYTES_MAX; ) {
    const batch = await store.read(
      logIndex(next),
      APPEND_BYTES_MAX,
      Math.min(APPEND_ENTRIES_MAX, countRemaining()),
    );
    if (batch.length === 0) break;
    for (const entry of batch) bytes += entry.command.length;
    entries.push(...batch);
    next += batch.length;
  }
  if (entries.length === 0 && from < store.firstIndex())
    throw new RaftError(
      'compacted',
      `A snapshot has replaced entry ${from}. The log begins at ${store.firstIndex()}.`,
    );
  return { entries, commitIndex, stateHash: next > lastApplied ? hash : undefined };
}
