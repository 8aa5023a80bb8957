// The end of some runs: once the cluster has recovered, it must make progress under a fault that does not go away.

import { toRaftError } from '../../lib/errors.ts';
import { nextChance, nextInteger, nextUint32, type Prng, pickRandom } from '../../lib/prng.ts';
import { RECOVERY_MS_MAX } from './checks/liveness.ts';
import { planChangeAfterCrash } from './faults/change-after-crash.ts';
import type { FaultInjector } from './faults/fault-injector.ts';
import type { PlannedFault } from './faults/fault-plan.ts';
import { proposeLargeEntry } from './faults/sicknesses.ts';
import type { SimNode } from './node.ts';

const SLOW_HOSTS_PROBABILITY = 0.25;
const SICK_LEADER_PROBABILITY = 0.2;
const CHANGE_AFTER_CRASH_PROBABILITY = 0.5;

export interface Finale {
  readonly injector: FaultInjector;
  readonly isKvStore: boolean;
  /** Whether the run has found a violation, or needs `raft recover`. */
  isOver(): boolean;
  getLastApplied(): number;
  isRecovered(index: number): boolean;
  derivePrng(purpose: string): Prng;
  injectFault(label: string, node: SimNode, fault: Pick<PlannedFault, 'kind' | 'durationMs' | 'random'>): void;
  requireProgress(property: string, expectation: string, isDone: () => boolean): Promise<void>;
  requireWrite(property: string, expectation: string): Promise<void>;
  trackCompletion(work: Promise<unknown>): () => boolean;
  log(text: string): void;
}

export async function runFinale(run: Finale): Promise<void> {
  await checkSlowHosts(run);
  await checkSickLeader(run);
  await checkChangeAfterCrash(run);
}

/** Restarts the leader while all disks or all processes stay slow, and checks that a new command is applied. */
async function checkSlowHosts(run: Finale): Promise<void> {
  const prng = run.derivePrng('slow hosts');
  const leader = run.injector.cluster.findLeader();
  if (run.isOver() || leader === undefined || !nextChance(prng, SLOW_HOSTS_PROBABILITY)) return;
  const kind = pickRandom(prng, ['slow-syncs', 'stalls'] as const);
  const lastIndex = leader.server?.lastLogPosition().index ?? 0;
  for (const node of run.injector.operator.activeNodes)
    run.injectFault('slow hosts', node, { kind, durationMs: 2 * RECOVERY_MS_MAX, random: nextUint32(prng) });
  run.injectFault('slow hosts', leader, { kind: 'kill', durationMs: nextInteger(prng, 0, 5_000), random: 0 });
  await run.requireProgress('progress', 'slow hosts apply a write', () => run.getLastApplied() > lastIndex);
  run.injector.heal();
}

/** Checks that writes resume while the leader stays sick, and that they do not keep waiting for its disk. */
async function checkSickLeader(run: Finale): Promise<void> {
  const { cluster, operator } = run.injector;
  const prng = run.derivePrng('sick leader');
  const isPossible = operator.members.voters.length >= 3 && run.isKvStore && !run.isOver();
  if (!isPossible || !nextChance(prng, SICK_LEADER_PROBABILITY)) return;
  // A restart ends the back-off, which the earlier faults may have started.
  for (const node of operator.activeNodes) run.injector.restart(node, 'kill');
  const leader = await awaitRecoveredLeader(run);
  if (leader === undefined) return;
  const kind = pickRandom(prng, ['large-packets', 'large-packets', 'sick-disk', 'slow-links', 'stalls'] as const);
  run.injectFault('sick leader', leader, { kind, durationMs: 3 * RECOVERY_MS_MAX, random: nextUint32(prng) });
  proposeLargeEntry(leader);
  cluster.avoidedNodes = [leader];
  if (kind === 'sick-disk')
    await run.requireProgress('progress', 'a sick leader hands over', () => cluster.findLeader() !== leader);
  await run.requireWrite('progress', 'writes resume despite a sick leader');
  cluster.avoidedNodes = [];
  run.injector.heal();
}

/** Checks that an unforced change leaves a working quorum, if no fault follows the request. */
async function checkChangeAfterCrash(run: Finale): Promise<void> {
  const { cluster, operator } = run.injector;
  const prng = run.derivePrng('change after a crash');
  if (operator.members.voters.length < 3 || !nextChance(prng, CHANGE_AFTER_CRASH_PROBABILITY)) return;
  const leader = await awaitRecoveredLeader(run);
  if (leader?.server === undefined) return;
  const { failing, request } = planChangeAfterCrash(operator.members, leader, prng);
  for (const node of failing) {
    const kind = pickRandom(prng, ['kill', 'pause', 'isolate', 'one-way'] as const);
    run.injectFault('before a change', node, { kind, durationMs: 3 * RECOVERY_MS_MAX, random: nextUint32(prng) });
  }
  cluster.avoidedNodes = failing;
  const change = leader.server.changeConfiguration(request).catch((error) => run.log(toRaftError(error).message));
  await run.requireProgress('membership', 'the change ends', run.trackCompletion(change));
  await run.requireWrite('membership', 'a write is accepted after a change of voters');
  cluster.avoidedNodes = [];
  run.injector.heal();
}

async function awaitRecoveredLeader(run: Finale): Promise<SimNode | undefined> {
  const lastApplied = run.getLastApplied();
  await run.requireProgress('recovery', 'all members catch up', () => run.isRecovered(lastApplied));
  return run.isOver() ? undefined : run.injector.cluster.findLeader();
}
