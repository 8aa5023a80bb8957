import { expect, it } from 'vitest';
import { findMostCommittedNode } from '../../../src/cli/log/most-committed-node.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeCommitHint } from '../../../src/logfmt/records.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { segmentName, TempDir } from '../../inspect/temp-dir.ts';
import { plainLog } from '../../logfmt/logs.ts';

it('of a cluster is chosen by what each node has recorded, and a node without a log does no harm', async () => {
  await using dir = await TempDir.make();
  await createCluster(`${dir.path}/cluster`, { machine: 'kv', ports: [7600, 7601, 7602] });
  for (const [name, committed] of [
    ['node2', 3],
    ['node3', 5],
  ] as const) {
    await dir.write(`cluster/${name}/${segmentName(1)}`, encodeFrames(plainLog(5, 20)));
    await dir.write(`cluster/${name}/commit`, encodeCommitHint(logIndex(committed)));
  }
  expect(await findMostCommittedNode(`${dir.path}/cluster`)).toMatchObject({ name: 'node3' });
  await expect(findMostCommittedNode(`${dir.path}/none`)).rejects.toMatchObject({ code: 'no-such-file' });
});
