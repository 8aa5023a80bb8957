import { setTimeout as delay } from 'node:timers/promises';

/** The last answer to a request that is repeated, and the request in progress. */
export interface CachedAnswer<T> {
  last: T;
  /** By the monotonic clock. */
  answeredMs: number;
  asking: Promise<void> | undefined;
}

/**
 * Sends a request, unless one is in progress or was answered since `sinceMs`. Until there is a new answer, the last
 * one is used.
 */
export async function askOnce<T>(
  watched: Map<string, CachedAnswer<T>>,
  key: string,
  { start, sinceMs, ask }: { readonly start: T; readonly sinceMs: number; ask(): Promise<T> },
): Promise<void> {
  const question = watched.get(key) ?? {
    last: start,
    answeredMs: Number.NEGATIVE_INFINITY,
    asking: undefined,
  };
  watched.set(key, question);
  if (question.answeredMs >= sinceMs) return;
  question.asking ??= ask()
    .then((answer) => {
      question.last = answer;
      question.answeredMs = performance.now();
    })
    .finally(() => {
      question.asking = undefined;
    });
  await question.asking;
}

/** Waits until all are answered, but no longer than that. */
export async function withTimeout(asking: readonly Promise<void>[], waitMs: number): Promise<void> {
  if (asking.length === 0) return;
  const waiting = new AbortController();
  const timeUp = delay(waitMs, undefined, { signal: waiting.signal }).catch(() => {});
  try {
    await Promise.race([Promise.all(asking), timeUp]);
  } finally {
    waiting.abort();
  }
}
