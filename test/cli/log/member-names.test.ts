import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { formatInspectRow } from '../../../src/cli/log/log-lines.ts';
import { loadMemberNames } from '../../../src/cli/log/member-names.ts';
import { inspectLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { LogIndexer } from '../../../src/inspect/log/index/log-indexer.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import { findNearestMatch } from '../../../src/inspect/tools/browse/search.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { compareNodeIds, nodeId } from '../../../src/raft/model/brands.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { collect, segmentName } from '../../inspect/temp-dir.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('the table and the search use the names of the cluster around a log', async () => {
  const { dir, nodes } = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1, 2] });
  const ids = nodes.map(({ id }) => nodeId(id));
  const entries = entriesOf([
    [1, { session: 1, sequence: 1, text: '{"op":"put","key":"a","value":"b"}' }],
    // The ids are random, and a configuration lists them in order.
    [1, { voters: ids.toSorted(compareNodeIds), oldVoters: ids.slice(0, 1) }],
  ]);
  mkdirSync(join(dir, 'node1/log'), { recursive: true });
  writeFileSync(join(dir, 'node1', segmentName(1)), encodeFrames(entries));
  const location = await locateLog(join(dir, 'node1', segmentName(1)));
  const indexer = new LogIndexer(location);
  await indexer.update();
  const { members } = indexer.rows;
  await loadMemberNames(location, undefined, members);

  const table = (await collect(inspectLog(location, { members }))).map((row) => formatInspectRow(row)).join('\n');
  expect(table).toMatch(/ put +"a" = "b"\n.* config +add node2 as a voter \(joint consensus\)$/);
  const request = { pattern: 'add node2', direction: 'forward', fromRow: 0 } as const;
  expect(await findNearestMatch(indexer.rows, request, new AbortController())).toBe(1);

  writeFileSync(join(dir, 'cluster.json'), '{');
  await expect(loadMemberNames(location, undefined, members)).resolves.toBe(members);
});
