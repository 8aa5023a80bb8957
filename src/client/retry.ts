import type { RaftError } from '../lib/errors.ts';
import { type Call, cancelled, type Deadline, giveUpError } from './deadline.ts';
import type { Outcome } from './response-outcome.ts';

/** Pauses between attempts while no leader is known, in milliseconds. The last one repeats. */
const PAUSES_MS: readonly number[] = [20, 50, 100, 200];

/** Repeats `attempt` until it succeeds or time is up. `attempt` returns undefined if no server knows a leader. */
export async function retryUntilDone<T>(
  call: Call,
  deadline: Deadline,
  attempt: () => Promise<Outcome<T> | undefined>,
): Promise<T> {
  let last: RaftError | undefined;
  for (let round = 0; ; round++) {
    const outcome = await attempt();
    if (outcome?.type === 'done') return outcome.value;
    last = outcome?.error ?? last;
    const pauseMs = PAUSES_MS[Math.min(round, PAUSES_MS.length - 1)] ?? 0;
    if (deadline.leftMs() <= pauseMs) throw giveUpError(call, deadline, last);
    await deadline.pause(pauseMs);
    if (deadline.isCancelled) throw cancelled(call);
  }
}
