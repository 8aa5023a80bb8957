import type { Indexer, IndexProgress } from '../../../inspect/browse/log-indexer.ts';
import { FOLLOW_POLL_MS } from '../../../inspect/source/follow.ts';
import { RaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { InspectorEvent } from './inspector-state.ts';

/** The first rows are shown after this time, in milliseconds, even if the log is long. */
const FIRST_PROGRESS_MS = 10;

/** Keeps an index up to date until the signal. Indexing waits while `onEvent` runs. */
export async function keepIndexed(
  indexer: Indexer,
  onEvent: (event: InspectorEvent) => Promise<void>,
  { signal, pollMs = FOLLOW_POLL_MS }: { readonly signal: AbortSignal; readonly pollMs?: number },
): Promise<void> {
  let nextMs = performance.now() + FIRST_PROGRESS_MS;
  const onProgress = async (progress: IndexProgress) => {
    if (performance.now() < nextMs) return;
    await onEvent({ type: 'indexed', progress });
    nextMs = performance.now() + pollMs;
  };
  let hasFailed = false;
  while (!signal.aborted) {
    try {
      const isChanged = await indexer.update({ signal, onProgress });
      if ((isChanged || hasFailed) && !signal.aborted)
        await onEvent({ type: 'indexed', progress: undefined });
      hasFailed = false;
    } catch (error) {
      // For example a file that was renamed: the next look may find it again.
      if (!(error instanceof RaftError)) throw error;
      hasFailed = true;
      await onEvent({ type: 'failed', reason: error.message });
    }
    await sleep(pollMs, signal);
  }
}
