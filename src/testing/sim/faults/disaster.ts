// Tests `raft recover` in the simulator. In a disaster, all nodes stop at once and only some disks (the "survivors")
// are left. The recovery plan's predictions are compared with what happens when nodes start from those disks.

import { requirePresent } from '../../../lib/assert.ts';
import { areBytesEqual, EMPTY_BYTES, encodeUtf8 } from '../../../lib/bytes.ts';
import { toRaftError } from '../../../lib/errors.ts';
import { classifyDiskError } from '../../../lib/fs-errors.ts';
import { MACHINE_STATE_BYTES_MAX } from '../../../lib/limits.ts';
import { decodeIdentity } from '../../../logfmt/identity.ts';
import { recoverNode } from '../../../operate/recovery/recover-node.ts';
import { planRecovery, type RecoveryPlan } from '../../../operate/recovery/recovery-plan.ts';
import { NODE_FILE } from '../../../raft/storage/layout.ts';
import { AppliedCheck } from '../checks/applied-check.ts';
import { describeNodeStatuses } from '../checks/liveness.ts';
import type { ReportViolation } from '../checks/term-check.ts';
import { SimOperator } from '../clients/operator.ts';
import { SimCluster } from '../cluster.ts';
import type { AppliedCommand, SimNode } from '../node.ts';
import type { SimRunConfig } from '../run-config.ts';
import { classifyFailure, sendToNode } from '../world/client-requests.ts';
import { DataDirectories, type DiskFiles } from '../world/data-directories.ts';
import { createReleaseMachine } from './releases.ts';

/** In simulated time. */
const RECOVERY_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 250;

const PROBE_COMMAND = encodeUtf8('put disaster over');
const NEW_CLUSTER_ID = 'recovered';
const CHECKED_PROPERTY = 'recover';

interface CapturedDisk extends Pick<SimNode, 'isInitialMember' | 'diskWipeCount'> {
  readonly files: DiskFiles;
  readonly survives: boolean;
}

/** The state of a cluster at the instant when all its nodes stop. */
export interface Disaster {
  /** One disk for each node of the cluster, including the disks that do not survive. */
  readonly disks: readonly CapturedDisk[];
  /** The commands that any node had applied before the disaster, in log order. */
  readonly applied: readonly AppliedCommand[];
}

/**
 * How a disaster ended:
 * - `restarted`: the survivors were a majority.
 * - `recovered`: one survivor bootstrapped a new cluster.
 * - `refused`: the survivors' data is too damaged.
 * - `skipped`: the temporary files could not be written.
 */
export type DisasterOutcome = 'restarted' | 'recovered' | 'refused' | 'skipped';

export interface DisasterContext {
  readonly config: SimRunConfig;
  readonly log: (text: string) => void;
  readonly fail: ReportViolation;
}

/** Copies all disks, so that the original cluster can keep running. Returns undefined if no survivor has usable data. */
export function captureDisaster(
  { nodes }: SimCluster,
  survivors: readonly SimNode[],
  applied: readonly AppliedCommand[],
): Disaster | undefined {
  const disks = nodes.map((node) => {
    const { isInitialMember, diskWipeCount } = node;
    const files = node.disk.copyFiles();
    const hasIdentity = decodeIdentity(files.get(NODE_FILE) ?? EMPTY_BYTES).type === 'value';
    // Treat a rolled-back disk as lost if none of its `witnesses` (the peers that saw its later data) survive,
    // because no tool could detect the rollback.
    const isUndetectableRollback = node.witnesses?.some((each) => survivors.includes(each)) === false;
    const survives = hasIdentity && survivors.includes(node) && !isUndetectableRollback;
    return { files, isInitialMember, diskWipeCount, survives };
  });
  return disks.some(({ survives }) => survives) ? { disks, applied } : undefined;
}

/** Checks the verdict of `raft recover plan`, and that a recovered cluster keeps the entries that the plan promises. */
export async function checkDisasterRecovery(disaster: Disaster, context: DisasterContext): Promise<DisasterOutcome> {
  using directories = DataDirectories.create();
  if (directories === undefined) return 'skipped';
  try {
    const survivorDirectories = disaster.disks.flatMap(({ files, survives }, i) =>
      survives ? { name: `node${i + 1}`, directory: directories.write(`node${i + 1}`, files) } : [],
    );
    context.log(`only these disks are left: ${survivorDirectories.map(({ name }) => name).join(', ')}`);
    const plan = await planRecovery(survivorDirectories);
    await new RecoveryTrial(disaster, context).checkRestart(plan);
    if (plan.isMajority) return 'restarted';
    if (plan.survivors[0].damage !== undefined) return 'refused';
    await new RecoveryTrial(disaster, context).checkForcedRecovery(plan, directories);
    return 'recovered';
  } catch (error) {
    // The temporary files are on a real disk. If it is full, that is not a failure of the recovery.
    if (isDiskFull(error)) return 'skipped';
    context.fail(CHECKED_PROPERTY, directories.stripRootPath(toRaftError(error).message));
    return 'refused';
  }
}

function isDiskFull(error: unknown): boolean {
  return classifyDiskError(error) === 'disk-full' || toRaftError(error).code === 'disk-full';
}

/** A fault-free simulated cluster that starts from the disks of a disaster. */
class RecoveryTrial {
  readonly #disaster: Disaster;
  readonly #context: DisasterContext;
  readonly #cluster: SimCluster;
  readonly #survivors: SimNode[] = [];

  constructor(disaster: Disaster, context: DisasterContext) {
    const { config, log } = context;
    this.#disaster = disaster;
    this.#context = context;
    this.#cluster = new SimCluster({
      ...config.cluster,
      coreLimits: {},
      stateBytesMax: MACHINE_STATE_BYTES_MAX,
      createMachine: (release) => createReleaseMachine(release, config.watchHistoryLimits),
      log: (node, text) => log(`node${node.id}: ${text}`),
    });
    for (const [i, node] of this.#cluster.nodes.entries()) {
      const { files, isInitialMember, diskWipeCount, survives } = requirePresent(
        disaster.disks[i],
        'the disk of a node',
      );
      this.#cluster.replaceDiskFiles(node, files);
      node.isInitialMember = isInitialMember;
      node.diskWipeCount = diskWipeCount;
      node.timing = requirePresent(config.timings[i], 'the timing of a node');
      if (survives) this.#survivors.push(node);
    }
  }

  /**
   * Restarts the survivors, and checks that they accept a write if and only if the plan calls them a majority.
   * A plan that overlooks a majority would make an operator force a needless recovery.
   */
  async checkRestart({ isMajority, survivors }: RecoveryPlan): Promise<void> {
    for (const node of this.#survivors) this.#cluster.start(node);
    const hasAcceptedWrite = await this.#probeWithWrite();
    const isRunning = (id: string) => this.#survivors.some((node) => node.id === id && node.failure === undefined);
    const runningDamagedSurvivor = survivors.find(
      ({ identity, damage }) => damage !== undefined && isRunning(identity.id),
    );
    if (runningDamagedSurvivor !== undefined)
      this.#context.fail(CHECKED_PROPERTY, `the plan reports ${runningDamagedSurvivor.name} as damaged, but it starts`);
    else if (hasAcceptedWrite !== isMajority)
      this.#context.fail(
        CHECKED_PROPERTY,
        `the plan says that the survivors are ${isMajority ? 'a majority, but they accept no' : 'not a majority, but they accept a'} write. ${describeNodeStatuses(this.#survivors)}`,
      );
    else if (hasAcceptedWrite) this.#checkEntriesKept(Number.POSITIVE_INFINITY);
  }

  /**
   * Runs the equivalent of `raft recover apply --force`, adds a second node, and checks the new cluster.
   * `safeThrough` is the index up to which the plan promises that no entry is lost.
   */
  async checkForcedRecovery(
    { survivors: [bestSurvivor], safeThrough }: RecoveryPlan,
    directories: DataDirectories,
  ): Promise<void> {
    const { log, fail } = this.#context;
    const cluster = this.#cluster;
    const bootstrapNode = requirePresent(
      cluster.nodes.find(({ id }) => id === bestSurvivor.identity.id),
      'the best survivor',
    );
    log(`${bestSurvivor.name} bootstraps a new cluster, which keeps everything up to entry ${safeThrough}`);
    if (safeThrough < bestSurvivor.committedThrough)
      fail(CHECKED_PROPERTY, `the plan discards committed entries of ${bestSurvivor.name}`);
    await recoverNode(bestSurvivor, NEW_CLUSTER_ID, String(safeThrough), bootstrapNode.address);
    cluster.id = NEW_CLUSTER_ID;
    cluster.replaceDiskFiles(bootstrapNode, directories.read(bestSurvivor.name));
    cluster.start(bootstrapNode);
    const voters = [bootstrapNode, ...cluster.nodes.filter((node) => node !== bootstrapNode).slice(0, 1)];
    const operator = new SimOperator(cluster, log);
    operator.members = { voters: [bootstrapNode], learners: [] };
    operator.targetMemberships.push({ voters, learners: [] });
    const hasJoined = await this.#runUntil(() => {
      operator.advanceMembershipChange((error) => fail('assertions', toRaftError(error).message));
      return operator.isIdle;
    });
    if (hasJoined && (await this.#probeWithWrite())) this.#checkEntriesKept(Number(safeThrough));
    else fail(CHECKED_PROPERTY, `the new cluster accepts no writes. ${describeNodeStatuses(voters)}`);
  }

  /** Sends a write to the leader at every poll. Returns whether one succeeded before the deadline. */
  #probeWithWrite(): Promise<boolean> {
    const cluster = this.#cluster;
    let hasSucceeded = false;
    return this.#runUntil(() => {
      sendToNode(cluster, cluster.findLeader(), RECOVERY_TIMEOUT_MS, (server) => server.command(PROBE_COMMAND)).then(
        () => {
          hasSucceeded = true;
        },
        classifyFailure, // Ignores expected failures, and rethrows the others.
      );
      return hasSucceeded;
    });
  }

  /** Checks that every command that the old cluster applied up to `throughIndex` is in the log or a snapshot. */
  #checkEntriesKept(throughIndex: number): void {
    const { fail } = this.#context;
    const { applied } = this.#cluster;
    const promisedCommands = this.#disaster.applied.filter(({ index }) => index <= throughIndex);
    const appliedCheck = new AppliedCheck();
    for (const each of [...promisedCommands, ...applied]) {
      const violation = appliedCheck.check(each);
      if (violation !== undefined) return fail(CHECKED_PROPERTY, violation.detail);
    }
    // `restoredAt` is the index of the snapshot that the node had loaded when it applied the probe write.
    const { restoredAt = 0, restoredHash } = requirePresent(
      applied.find(({ command }) => areBytesEqual(command, PROBE_COMMAND)),
      'the write',
    );
    const lastInSnapshot = this.#disaster.applied.findLast(({ index }) => index <= restoredAt);
    if (lastInSnapshot !== undefined && lastInSnapshot.stateHash !== restoredHash)
      fail(CHECKED_PROPERTY, `the snapshot after entry ${restoredAt} differs from the cluster's state at that index`);
    const reappliedIndexes = new Set(applied.map(({ index }) => index));
    const lostCommand = promisedCommands.find(({ index }) => index > restoredAt && !reappliedIndexes.has(index));
    if (lostCommand !== undefined)
      fail(CHECKED_PROPERTY, `entry ${lostCommand.index} is lost, although the plan keeps it`);
  }

  async #runUntil(isDone: () => boolean): Promise<boolean> {
    const { clock } = this.#cluster;
    for (let elapsedMs = 0; elapsedMs < RECOVERY_TIMEOUT_MS; elapsedMs += POLL_INTERVAL_MS) {
      if (isDone()) return true;
      await clock.run(clock.nowMs() + POLL_INTERVAL_MS);
    }
    return false;
  }
}
