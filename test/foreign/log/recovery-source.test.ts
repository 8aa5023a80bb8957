import { cp, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { diffLogs } from '../../../src/inspect/tools/report/diff.ts';
import { maySplitFrom } from '../../../src/inspect/tools/report/log-standing.ts';
import {
  chooseRecoverySource,
  type ExaminedLog,
  examineLog,
} from '../../../src/inspect/tools/report/recovery-source.ts';
import { toSlashPath } from '../../../src/lib/sys/platform/files.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { renderDiffSummary } from '../../support/piped.ts';
import { unpackFixture } from '../support/fixtures.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');
const [N1, N3, SNAPSHOT_ONLY] = ['nomad-diverged/n1', 'nomad-diverged/n3', 'nomad-diverged/n1-snapshot-only'];
const [NEWEST, BEHIND, RECOVERED] = ['consul-split/newest', 'consul-split/behind', 'consul-split/recovered'];
const N1_PEERS = `'[{"id":"c21432b3-5b4d-1f09-6251-adaa54ff2226","address":"127.0.0.1:33011"}]'`;

let dir: TempDir;
beforeEach(async () => {
  dir = await TempDir.make();
  unpackFixture('hashicorp-servers.tar.br', dir.path);
});
afterEach(() => dir[Symbol.asyncDispose]());

async function examine(name: string): Promise<ExaminedLog> {
  return await examineLog({ name, location: await locateAnyLog(resolve(dir.path, name)), writerStatus: 'none' });
}

async function compare(servers: readonly (string | ExaminedLog)[], withoutLog: readonly string[] = []) {
  const logs = await Promise.all(servers.map((each) => (typeof each === 'string' ? examine(each) : each)));
  const comparison = diffLogs(logs);
  let step = await comparison.next();
  while (step.done !== true) step = await comparison.next();
  return { summary: step.value, ...(await chooseRecoverySource(logs, step.value, withoutLog)) };
}

describe('the server to recover from', () => {
  it('is not a deposed leader', async () => {
    const { summary, best } = await compare([N3, N1]);
    expect(summary).toMatchObject({ newest: [N1], split: [], logs: [{ deposed: { from: '221', to: '223' } }, {}] });
    expect(best?.log).toBe(N1);
  });

  it('may have only a snapshot, and get its address from another server', async () => {
    const { summary, best, damagedServers } = await compare([N3, SNAPSHOT_ONLY]);
    expect(renderDiffSummary(summary)).toContain(`${SNAPSHOT_ONLY}: no entries, saved state up to 223 (term 7)`);
    expect([summary.newest, best?.log, damagedServers]).toEqual([[SNAPSHOT_ONLY], SNAPSHOT_ONLY, []]);
    expect(best?.command).toContain(N1_PEERS);
  });

  it('is unknown if a server that was behind went on alone', async () => {
    const { summary, best } = await compare([NEWEST, RECOVERED]);
    expect([summary.newest, summary.split, best]).toEqual([[], [RECOVERED, NEWEST], undefined]);
    expect((await compare([BEHIND, RECOVERED])).best?.log).toBe(RECOVERED);
  });

  it('is not safe if a damaged server has newer entries', async () => {
    await writeFile(join(dir.path, N1, 'server/raft/snapshots/5-217-1798231526664/state.bin'), 'damaged');
    expect(await compare([N3, N1])).toMatchObject({ best: { log: N3 }, newerServers: [N1] });
  });

  it('is not safe if a server without a log has a newer snapshot', async () => {
    const path = join(dir.path, SNAPSHOT_ONLY);
    await rm(join(path, 'server/raft/raft.db'));
    expect((await compare([N3, N3], [path])).newerServers).toEqual([path]);
    expect((await compare([N3, N1], [path])).newerServers).toEqual([]);
  });

  it('is the member of etcd whose database is ahead of all commit indexes', async () => {
    const member = await examine(join(FIXTURES, 'etcd/kubernetes'));
    const outcome = { ok: true, advice: [], recorded: { appliedIndex: 9999n, memberIds: [] } };
    const { best } = await compare([member, { ...member, name: 'ahead', outcome }]);
    expect(best).toMatchObject({
      log: 'ahead',
      notes: ['Writes after entry 9999 are lost.', expect.stringContaining('not checked')],
    });
  });
});

describe('the command that writes peers.json', () => {
  it('checks that the server is stopped, and keeps a copy, before it writes', async () => {
    const { best } = await compare([N1, N3]);
    const steps = best?.command.replaceAll(`${toSlashPath(join(dir.path, N1))}/server/`, '').split('\n');
    expect(steps?.slice(1, 7)).toEqual([
      `peers=${N1_PEERS} &&`,
      expect.stringMatching(/test ! -e before-recovery .* have already run/),
      '  flock --verbose -n 0 < raft/raft.db &&',
      '  mkdir before-recovery &&',
      '  cp -a raft before-recovery/ &&',
      '  echo "$peers" > raft/peers.json &&',
    ]);
  });

  it('is left out if the files lack the ID', async () => {
    await cp(join(FIXTURES, 'vault/v1'), join(dir.path, 'v1'), { recursive: true });
    const { best } = await compare(['v1', 'v1']);
    expect(best?.command).toBe('');
    expect(best?.notes[0]).toContain('ID or address is missing from these files');
    expect(best?.notes).toContainEqual(expect.stringContaining('Start only this server, and unseal it.'));
  });
});

it('the index that a restore skips is not damage', async () => {
  const { summary } = await compare([NEWEST, BEHIND]);
  expect(summary).toMatchObject({
    newest: [NEWEST],
    logs: [{ entries: 16, last: '17', problems: 0 }, { problems: 0 }],
  });
});

describe('a split', () => {
  /** A server with the runs `[term, from, to]`, a saved state `[term, index]`, and a number of peers. */
  const server = (runs: readonly (readonly [bigint, bigint, bigint])[], state?: [bigint, bigint], peerCount = 3) => {
    const termRuns = runs.map(([term, from, to]) => ({ term, from, to }));
    const [first, last] = [termRuns[0], termRuns.at(-1)];
    const peers = Array.from({ length: peerCount }, () => ({ id: '', address: '' }));
    return {
      first: first && { term: first.term, index: first.from },
      last: last && { term: last.term, index: last.to },
      committedThrough: 0n,
      termRuns,
      survivor: { state: state && { term: state[0], index: state[1] }, peers },
    };
  };

  it('is found if the server with the lower term has committed other entries', () => {
    const newest = server([[9n, 100n, 200n]]);
    expect(maySplitFrom(newest, server([[3n, 140n, 160n]], [3n, 150n]))).toBe(true);
    expect(maySplitFrom(newest, server([[3n, 300n, 310n]], undefined, 1))).toBe(true);
  });

  it('is not assumed if a snapshot has replaced the entries of a deposed leader', () => {
    const deposedRun = [6n, 1n, 23n] as const;
    const caughtUp = server([deposedRun, [7n, 24n, 30n]], [7n, 23n]);
    expect(maySplitFrom(caughtUp, caughtUp)).toBe(false);
  });
});
