import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { createCluster, requireCluster } from '../../../src/operate/local/cluster-file.ts';
import { removeFromClusterFile } from '../../../src/operate/local/node-list.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

/** Returns a directory with the cluster `raft-data`, in which node3 has no log, and a log file `copy.log`. */
async function createLogs(): Promise<string> {
  const cwd = temporaryDirectory();
  await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [7600, 7601, 7602] });
  const log = encodeFrames(entriesOf(['put a 1', 'put a 2'].map((command) => [1, command])));
  for (const node of ['node1', 'node2', 'node3']) mkdirSync(join(cwd, 'raft-data', node, 'log'), { recursive: true });
  for (const node of ['node1', 'node2']) writeFileSync(join(cwd, 'raft-data', node, segmentName(1)), log);
  writeFileSync(join(cwd, 'copy.log'), log);
  return cwd;
}

it('diff takes node names and cluster directories as the other commands do', async () => {
  const cwd = await createLogs();
  const [names, mixed, keys] = await Promise.all([
    raft(['log', 'diff', 'node1', 'node2', 'node3', '--json'], { cwd }),
    raft(['log', 'diff', 'raft-data', 'copy.log', '--json'], { cwd }),
    raft(['log', 'diff', '--keys', 'raft-data@1', 'raft-data'], { cwd }),
  ]);
  expect(JSON.parse(names.stdout)).toMatchObject({ agreeThrough: '2', withoutLog: ['node3'] });
  expect(JSON.parse(mixed.stdout).logs).toHaveLength(3);
  expect(keys).toMatchObject({ code: 3, stdout: expect.stringContaining('a  "1" -> "2"') });
});

it("diff --keys says that it does not read raft's own backups, and what does", async () => {
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, 'backup'));
  writeFileSync(join(cwd, 'backup/b056d0a5.incarnation'), '');
  writeFileSync(join(cwd, 'saved'), 'raft-snapshot 1\n'.padEnd(200, 'x'));
  const diff = (name: string) => raft(['log', 'diff', '--keys', name, name], { cwd });
  const [backup, snapshot] = await Promise.all([diff('backup'), diff('saved')]);
  expect([backup.code, snapshot.code]).toEqual([66, 65]);
  expect(backup.stderr).toMatch(/backup is a backup directory, not a log.*raft snapshot restore backup /s);
  expect(snapshot.stderr).toMatch(/saved is a snapshot, not a log.*raft snapshot restore saved /s);
});

it('finds a removed node by name, and lists the nodes if the name is wrong', async () => {
  const cwd = await createLogs();
  const cluster = await requireCluster(join(cwd, 'raft-data'));
  await removeFromClusterFile(cluster, [cluster.nodes[1]?.id ?? '']);

  const [removed, plan, wrong] = await Promise.all([
    raft(['log', 'inspect', 'node2'], { cwd }),
    raft(['recover', 'plan', 'node2'], { cwd }),
    raft(['log', 'diff', 'node9'], { cwd }),
  ]);

  expect(removed).toMatchObject({ code: 0, stdout: expect.stringContaining('"a" = "2"') });
  expect(plan.stderr).toContain(join('raft-data', 'node2'));
  expect(wrong).toMatchObject({ code: 2, stderr: expect.stringMatching(/node9 does not exist.*diff node1 node3/s) });
});
