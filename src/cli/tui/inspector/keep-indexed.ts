import type { Indexer, IndexProgress } from '../../../inspect/browse/log-indexer.ts';
import { FOLLOW_POLL_MS } from '../../../inspect/source/follow.ts';
import { RaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { InspectorEvent } from './inspector-state.ts';

/** Delay until the first progress event, so that the first rows of a long log appear quickly. */
const FIRST_PROGRESS_MS = 10;

/** Keeps the row index up to date until `signal` aborts. Indexing pauses while `onEvent` runs. */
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
      // The error may be transient, such as a renamed file, so report it and keep polling.
      if (!(error instanceof RaftError)) throw error;
      hasFailed = true;
      await onEvent({ type: 'failed', reason: error.message });
    }
    await sleep(pollMs, signal);
  }
}
