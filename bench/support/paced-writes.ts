/** A light load whose writes start on time, whether or not earlier ones have finished. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster, Node } from './compared-cluster.ts';
import { sendWrite } from './probes.ts';
import { VALUE } from './workload.ts';

const WRITES_PER_SECOND = 20;
const LARGE_VALUE = 'v'.repeat(4_000);
const TIMEOUT_MS = 5_000;
const FAST_MS_MAX = 120;

/** The result of the writes that started in one second. */
interface Second {
  readonly failedShare: number;
  /** None failed, and four fifths were fast. */
  readonly isNormal: boolean;
}

export interface Recovery {
  /** Infinite if the writes did not become normal. */
  readonly secondsToNormal: number;
  readonly seconds: readonly Second[];
}

/** Writes to `node` until `normalSeconds` in a row were normal, or for `secondsMax`. */
export async function writeUntilNormal(
  cluster: Cluster,
  node: Node,
  { normalSeconds, secondsMax }: { readonly normalSeconds: number; readonly secondsMax: number },
): Promise<Recovery> {
  const started: Promise<unknown>[] = [];
  const seconds: Second[] = [];
  const findNormalStart = (): number =>
    seconds.findIndex(
      (_, i) => seconds.slice(i, i + normalSeconds).filter(({ isNormal }) => isNormal).length === normalSeconds,
    );
  const startMs = performance.now();
  for (let i = 0; i < secondsMax && findNormalStart() === -1; i++) {
    started.push(
      writeForSecond(cluster, node).then((second) => {
        seconds[i] = second;
      }),
    );
    await sleep(Math.max(0, startMs + 1_000 * (i + 1) - performance.now()));
  }
  await Promise.all(started);
  const normalStart = findNormalStart();
  return { secondsToNormal: normalStart === -1 ? Infinity : normalStart, seconds };
}

/** Writes a large value to `node` twice a second, and ignores the results. */
export function startLargeWrites({ system, tls }: Cluster, { url }: Node): Disposable {
  const write = () => sendWrite(system, url, tls, AbortSignal.timeout(TIMEOUT_MS), LARGE_VALUE).catch(() => {});
  const timer = setInterval(write, 500);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

async function writeForSecond({ system, tls }: Cluster, { url }: Node): Promise<Second> {
  const writes = Array.from({ length: WRITES_PER_SECOND }, async (_, i) => {
    await sleep((1_000 * i) / WRITES_PER_SECOND);
    const startMs = performance.now();
    await sendWrite(system, url, tls, AbortSignal.timeout(TIMEOUT_MS), i % 10 === 0 ? LARGE_VALUE : VALUE);
    return performance.now() - startMs;
  });
  const latenciesMs = (await Promise.allSettled(writes)).flatMap((each) =>
    each.status === 'fulfilled' ? each.value : [],
  );
  const failedShare = 1 - latenciesMs.length / writes.length;
  const fastShare = latenciesMs.filter((ms) => ms <= FAST_MS_MAX).length / writes.length;
  return { failedShare, isNormal: failedShare === 0 && fastShare >= 0.8 };
}
