import { setTimeout as delay } from 'node:timers/promises';
import { linkSignals } from '../abort.ts';

/** Waits for `ms` of real time, or until `signal` aborts. Never rejects. A negative `ms` counts as 0. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  const controller = new AbortController();
  const unlink = linkSignals(controller, signal);
  // The timer rejects only if it is aborted.
  return delay(Math.max(0, ms), undefined, { signal: controller.signal }).then(unlink, unlink);
}
