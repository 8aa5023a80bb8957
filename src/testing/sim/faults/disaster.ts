import { requirePresent } from '../../../lib/assert.ts';
import { areBytesEqual, EMPTY_BYTES, encodeUtf8 } from '../../../lib/bytes.ts';
import { toRaftError } from '../../../lib/errors.ts';
import { classifyDiskError } from '../../../lib/fs-errors.ts';
import { MACHINE_STATE_BYTES_MAX } from '../../../lib/limits.ts';
import { decodeIdentity } from '../../../logfmt/identity.ts';
import { recoverNode } from '../../../operate/recovery/recover-node.ts';
import { planRecovery, type RecoveryPlan } from '../../../operate/recovery/survivors.ts';
import { NODE_FILE } from '../../../raft/storage/layout.ts';
import { AppliedCheck } from '../checks/applied-check.ts';
import { describeNodes } from '../checks/liveness.ts';
import type { Fail } from '../checks/term-check.ts';
import { Operator } from '../clients/operator.ts';
import { SimCluster } from '../cluster.ts';
import type { Applied, SimNode } from '../node.ts';
import type { Variety } from '../variety.ts';
import { askNode, fateAfter } from '../world/connection.ts';
import { DataDirectories, type Files } from '../world/data-directories.ts';
import { createMachineOf } from './releases.ts';

/** In simulated milliseconds: how long nodes have for what they owe, and how often they are looked at. */
const PATIENCE_MS = 30_000;
const STEP_MS = 250;

const WRITE = encodeUtf8('put disaster over');
const NEW_CLUSTER_ID = 'recovered';
const PROPERTY = 'recover';

interface RemainingDisk extends Pick<SimNode, 'isInitial' | 'births'> {
  readonly files: Files;
  readonly survives: boolean;
}

/** What is left if all nodes stop at one moment, and only some come back. */
export interface Disaster {
  /** For each node of the cluster. */
  readonly disks: readonly RemainingDisk[];
  /** What any node has applied until then, in log order. */
  readonly applied: readonly Applied[];
}

/**
 * `restarted`: the survivors were a majority. `recovered`: one of them began a new cluster. `refused`: their data is too
 * damaged. `skipped`: no temporary files could be made.
 */
export type DisasterOutcome = 'restarted' | 'recovered' | 'refused' | 'skipped';

export interface DisasterParts {
  readonly variety: Variety;
  readonly note: (text: string) => void;
  readonly fail: Fail;
}

/** Copies the disks, so the cluster itself can go on. Undefined if no survivor has the data of a node. */
export function disasterOf(
  { nodes }: SimCluster,
  survivors: readonly SimNode[],
  applied: readonly Applied[],
): Disaster | undefined {
  const disks = nodes.map((node) => {
    const files = node.disk.files();
    const isNamed = decodeIdentity(files.get(NODE_FILE) ?? EMPTY_BYTES).type === 'value';
    // No tool can recognize a copy if all that know of it are gone.
    const isUnnoticed = node.witnesses?.some((each) => survivors.includes(each)) === false;
    return {
      files,
      isInitial: node.isInitial,
      births: node.births,
      survives: isNamed && survivors.includes(node) && !isUnnoticed,
    };
  });
  return disks.some(({ survives }) => survives) ? { disks, applied } : undefined;
}

/** Checks the verdict of `raft recover plan`, and what it promises of a new cluster. */
export async function recoverFrom(disaster: Disaster, parts: DisasterParts): Promise<DisasterOutcome> {
  using directories = DataDirectories.create();
  if (directories === undefined) return 'skipped';
  try {
    const named = disaster.disks.flatMap(({ files, survives }, i) =>
      survives ? { name: `node${i + 1}`, directory: directories.write(`node${i + 1}`, files) } : [],
    );
    parts.note(`only these disks are left: ${named.map(({ name }) => name).join(', ')}`);
    const plan = await planRecovery(named);
    await new Aftermath(disaster, parts).restart(plan);
    if (plan.isMajority) return 'restarted';
    if (plan.survivors[0].damage !== undefined) return 'refused';
    await new Aftermath(disaster, parts).recover(plan, directories);
    return 'recovered';
  } catch (error) {
    // The temporary files are on a real disk, whose limits say nothing about the recovery.
    if (isDiskFull(error)) return 'skipped';
    parts.fail(PROPERTY, directories.withoutRoot(toRaftError(error).message));
    return 'refused';
  }
}

function isDiskFull(error: unknown): boolean {
  return classifyDiskError(error) === 'disk-full' || toRaftError(error).code === 'disk-full';
}

/** A cluster with the disks of a disaster, and without further faults. */
class Aftermath {
  readonly #disaster: Disaster;
  readonly #parts: DisasterParts;
  readonly #cluster: SimCluster;
  readonly #survivors: SimNode[] = [];

  constructor(disaster: Disaster, parts: DisasterParts) {
    const { variety, note } = parts;
    this.#disaster = disaster;
    this.#parts = parts;
    this.#cluster = new SimCluster({
      ...variety.cluster,
      coreLimits: {},
      stateBytesMax: MACHINE_STATE_BYTES_MAX,
      createMachine: (program) => createMachineOf(program, variety.history),
      log: (node, text) => note(`node${node.id}: ${text}`),
    });
    for (const [i, node] of this.#cluster.nodes.entries()) {
      const { files, isInitial, births, survives } = requirePresent(disaster.disks[i], 'the disk of a node');
      this.#cluster.damageDisk(node, files);
      node.isInitial = isInitial;
      node.births = births;
      node.timing = requirePresent(variety.timings[i], 'the timing of a node');
      if (survives) this.#survivors.push(node);
    }
  }

  /** The survivors must serve if the plan says so. If it does not, it must not send anybody into a needless recovery. */
  async restart({ isMajority, survivors }: RecoveryPlan): Promise<void> {
    for (const node of this.#survivors) this.#cluster.start(node);
    const hasServed = await this.#takesWrite();
    const runs = (id: string) => this.#survivors.some((node) => node.id === id && node.failure === undefined);
    const misjudged = survivors.find(({ identity, damage }) => damage !== undefined && runs(identity.id));
    if (misjudged !== undefined)
      this.#parts.fail(PROPERTY, `the plan calls ${misjudged.name} damaged, but it starts`);
    else if (hasServed !== isMajority)
      this.#parts.fail(
        PROPERTY,
        `the plan calls the survivors ${isMajority ? 'a majority, but they take no' : 'no majority, but they take a'} write. ${describeNodes(this.#survivors)}`,
      );
    else if (hasServed) this.#checkKept(Number.POSITIVE_INFINITY);
  }

  /** `raft recover apply --force`. Then another node joins. */
  async recover(
    { survivors: [best], safeThrough }: RecoveryPlan,
    directories: DataDirectories,
  ): Promise<void> {
    const { note, fail } = this.#parts;
    const cluster = this.#cluster;
    const first = requirePresent(
      cluster.nodes.find(({ id }) => id === best.identity.id),
      'the best survivor',
    );
    note(`${best.name} begins a new cluster, which keeps all up to entry ${safeThrough}`);
    if (safeThrough < best.committedThrough)
      fail(PROPERTY, `the plan gives up committed entries of ${best.name}`);
    await recoverNode(best, first.address, NEW_CLUSTER_ID);
    cluster.id = NEW_CLUSTER_ID;
    cluster.damageDisk(first, directories.read(best.name));
    cluster.start(first);
    const voters = [first, ...cluster.nodes.filter((node) => node !== first).slice(0, 1)];
    const operator = new Operator(cluster, note);
    operator.members = { voters: [first], learners: [] };
    operator.goals.push({ voters, learners: [] });
    const hasJoined = await this.#runUntil(() => {
      operator.changeMembers((error) => fail('assertions', toRaftError(error).message));
      return operator.isIdle;
    });
    if (hasJoined && (await this.#takesWrite())) this.#checkKept(Number(safeThrough));
    else fail(PROPERTY, `the new cluster takes no write. ${describeNodes(voters)}`);
  }

  #takesWrite(): Promise<boolean> {
    const cluster = this.#cluster;
    let isDone = false;
    return this.#runUntil(() => {
      askNode(cluster, cluster.leader(), PATIENCE_MS, (server) => server.command(WRITE)).then(() => {
        isDone = true;
      }, fateAfter);
      return isDone;
    });
  }

  /** Up to an index, the nodes have applied what the old cluster had applied, or have it from a snapshot. */
  #checkKept(through: number): void {
    const { fail } = this.#parts;
    const { applied } = this.#cluster;
    const promised = this.#disaster.applied.filter(({ index }) => index <= through);
    const check = new AppliedCheck();
    for (const each of [...promised, ...applied]) {
      const broken = check.add(each);
      if (broken !== undefined) return fail(PROPERTY, broken.detail);
    }
    const { restoredAt = 0, restoredHash } = requirePresent(
      applied.find(({ command }) => areBytesEqual(command, WRITE)),
      'the write',
    );
    const last = this.#disaster.applied.findLast(({ index }) => index <= restoredAt);
    if (last !== undefined && last.stateHash !== restoredHash)
      fail(PROPERTY, `the snapshot after entry ${restoredAt} has another state than the cluster had there`);
    const indexes = new Set(applied.map(({ index }) => index));
    const lost = promised.find(({ index }) => index > restoredAt && !indexes.has(index));
    if (lost !== undefined) fail(PROPERTY, `entry ${lost.index} is lost, although the plan keeps it`);
  }

  async #runUntil(isDone: () => boolean): Promise<boolean> {
    const { clock } = this.#cluster;
    for (let ms = 0; ms < PATIENCE_MS; ms += STEP_MS) {
      if (isDone()) return true;
      await clock.run(clock.nowMs() + STEP_MS);
    }
    return false;
  }
}
