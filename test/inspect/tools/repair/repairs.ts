import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { dumpLog } from '../../../../src/inspect/log/entry/output-rows.ts';
import { type LogLocation, locateLog } from '../../../../src/inspect/log/locate.ts';
import { verifyLog } from '../../../../src/inspect/log/verify.ts';
import { applyRepair } from '../../../../src/inspect/tools/repair/apply.ts';
import { Donor } from '../../../../src/inspect/tools/repair/donor.ts';
import { planRepair, type RepairPlan } from '../../../../src/inspect/tools/repair/plan.ts';
import { locateRepairedLog, toPlanReport } from '../../../../src/inspect/tools/repair/report.ts';
import { surveyLog } from '../../../../src/inspect/tools/repair/survey.ts';
import { decodeHardState, encodeCommitHint } from '../../../../src/logfmt/records.ts';
import { logIndex, nodeId } from '../../../../src/raft/model/brands.ts';
import { NodeDisk } from '../../../../src/raft/storage/node-disk.ts';
import { openStorage } from '../../../../src/raft/storage/open-storage.ts';
import { STORAGE_OPTIONS } from '../../../raft/storage/workload.ts';
import { collect, segmentName, type TempDir } from '../../temp-dir.ts';

export async function planFor(location: LogLocation, other?: LogLocation): Promise<RepairPlan> {
  await using donor = other === undefined ? undefined : await donorOf(other);
  return await planRepair(await surveyLog(location), donor);
}

export function donorOf(location: LogLocation): Promise<Donor> {
  return Donor.open({ name: 'other', location, writerStatus: 'none' });
}

export async function apply(location: LogLocation, other?: LogLocation): Promise<RepairPlan> {
  const plan = await planFor(location, other);
  await using donor = other === undefined ? undefined : await donorOf(other);
  await applyRepair(plan, donor);
  return plan;
}

/** A plan in short. */
export function short(plan: RepairPlan): string {
  const { verdict, actions } = toPlanReport(plan);
  if (verdict !== 'repairable') return verdict;
  return actions
    .map(({ type, from, to }) => (type === 'fill' ? `fill ${from}-${to}` : type === 'cut' ? `cut ${from}` : type))
    .join(', ');
}

export async function isGood(location: LogLocation): Promise<boolean> {
  const reports = await collect(verifyLog(await locateRepairedLog(location)));
  return reports.every(({ ok }) => ok);
}

export async function commandsOf(location: LogLocation): Promise<readonly string[]> {
  const rows = await collect(dumpLog(await locateRepairedLog(location)));
  return rows.flatMap((row) => ('index' in row ? [`${row.index} ${row.term} ${row.command}`] : []));
}

/** A data directory that a node has made, with a log of the test's own in place of its. */
export class NodeDir {
  readonly path: string;
  readonly disk: NodeDisk;

  private constructor(path: string, disk: NodeDisk) {
    this.path = path;
    this.disk = disk;
  }

  static async make(dir: TempDir, segments: Readonly<Record<number, Uint8Array>>, hint = 0): Promise<NodeDir> {
    const path = join(dir.path, 'node');
    await mkdir(path);
    const node = new NodeDir(path, await NodeDisk.create(path));
    await node.start();
    for (const [first, bytes] of Object.entries(segments)) await dir.write(`node/${segmentName(Number(first))}`, bytes);
    await dir.write('node/commit', encodeCommitHint(logIndex(hint)));
    return node;
  }

  locate(): Promise<LogLocation> {
    return locateLog(this.path);
  }

  /** The last index of the log on which a node starts, or undefined where it refuses. */
  async start(): Promise<number | undefined> {
    try {
      // With the limits of production, since they decide what a torn tail is.
      // A sole voter would refuse a suspect tail.
      const peers = ['1', '2'].map((id) => ({ id: nodeId(id), url: `http://127.0.0.1:${id}` }));
      const identity = { ...STORAGE_OPTIONS.identity, peers };
      const { store, recovered } = await openStorage(this.disk, { ...STORAGE_OPTIONS, identity, limits: {} });
      await store.close();
      return recovered.lastIndex;
    } catch (error) {
      expect(error).toMatchObject({ code: 'damaged' });
      return undefined;
    }
  }

  async abstainThrough(): Promise<number | undefined> {
    const decoded = decodeHardState(await readFile(join(this.path, 'state')));
    return decoded.type === 'value' ? decoded.value.abstainThrough : undefined;
  }
}
