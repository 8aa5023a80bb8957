import { execFileSync } from 'node:child_process';
import { mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { raft } from './runner.ts';

const FIXTURE = join(import.meta.dirname, '../../fixtures/releases/0.8.0-snapshots.tar.gz');
const SNAPSHOT = '0.8.0-snapshots/node1/snapshots/00000000000000000092.snapshot';

it('the logs of the restore and recovery Jobs lead back to the guide', async () => {
  const cwd = await realpath(await mkdtemp(join(tmpdir(), 'raft-pod-')));
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  execFileSync('tar', ['-xzf', FIXTURE], { cwd });
  const runJob = async (line: string) => {
    const { code, stdout, stderr } = await raft(line.split(' '), {
      cwd,
      env: { KUBERNETES_SERVICE_HOST: '127.0.0.1' },
    });
    expect(code, stderr).toBe(0);
    return stdout.replaceAll(`${cwd}/`, '');
  };
  const peers = [0, 1, 2].map((i) => `${i + 1}=https://raft-${i}.raft:7600`).join();
  expect(await runJob(`snapshot restore ${SNAPSHOT} --output pods --peers ${peers}`)).toMatchInlineSnapshot(`
    "Restored 3 nodes to the state after index 92 (2027-01-01 19:46:27 UTC).
    Move the old backup aside before you start the pods: see docs/guides/containers.md#restore
    Log indexes jump by 2^32, so fencing tokens keep increasing.
    "
  `);
  expect(await runJob('recover plan pods/node-1')).toMatchInlineSnapshot(`
    "node         last entry  term   committed  log
    pods/node-1  4294967388     1  4294967388  ok
    node 2 was not examined: its directory, on the host of https://raft-1.raft:7600, is not in this plan.
    node 3 was not examined: its directory, on the host of https://raft-2.raft:7600, is not in this plan.

    Plan with every other claim that still exists. If a majority of the voters have their data, start their pods instead. That loses nothing.

    Otherwise, start from pods/node-1: of the logs that were examined, no intact one has newer entries.
    All acknowledged writes up to entry 4294967388 are preserved.
    Writes after entry 4294967388 are lost, unless another log has them.

    Next:
      Recover only the newest claim: the one with the highest term, and then the highest last entry.
      With all pods stopped, follow docs/guides/containers.md#recover-from-a-lost-majority
    "
  `);
  expect(await runJob('recover apply pods/node-1')).toMatchInlineSnapshot(`
    "pods/node-1 is the only member of a new cluster. Its old data is in pods/node-1/before-rejoin-1.
    Do not scale up yet: a majority of pods with their old data would run the old cluster beside this one.
    First retain the other volumes, delete their claims, and move the backup aside.
    Continue with docs/guides/containers.md#recover-from-a-lost-majority
    "
  `);
  expect(await runJob(`snapshot restore ${SNAPSHOT} --output hosts --peers 1=https://db-1.example:7600`)).toContain(
    'Start each node on its host',
  );
});
