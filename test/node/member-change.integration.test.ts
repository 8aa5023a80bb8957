import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createServer, httpPeer, httpTransport, KvMachine } from '../../src/index.ts';
import { readStartupSettings } from '../../src/node/startup-settings.ts';
import { INDEX_ZERO, nodeId } from '../../src/raft/model/brands.ts';
import { DEFAULT_TIMING } from '../../src/raft/model/timing.ts';
import { openNode } from '../support/open-node.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it('a node that joins gets the log and takes commands, and stops when it is removed', async () => {
  const directory = temporaryDirectory();
  const first = createServer({ id: '1', dataDir: join(directory, '1'), apply: new KvMachine() });
  onTestFinished(() => first.stop());
  const url = await httpTransport(first, { port: 0 });
  const voters = [await httpPeer(url)];
  first.setConfiguration(voters);
  await first.start();
  const second = await openNode({
    id: nodeId('2'),
    name: 'second',
    dataDir: join(directory, '2'),
    machine: 'kv',
    electionTimeoutMs: DEFAULT_TIMING.electionTimeoutMsMin,
    heartbeatMs: DEFAULT_TIMING.heartbeatMs,
    clusterId: undefined,
    peers: undefined,
    advertise: undefined,
    listen: { host: '127.0.0.1', port: 0 },
    join: { servers: [url], part: 'voter' },
    logger: { info: () => {}, warn: () => {} },
  });
  onTestFinished(() => second.stop());
  await second.joined;
  // A restart must not ask again for a part that the cluster may have changed since.
  expect(await readStartupSettings(join(directory, '2'))).toMatchObject({ id: '2', machine: 'kv' });
  expect(await readStartupSettings(join(directory, '2'))).not.toHaveProperty('join');
  // Two of two voters have to have it.
  await first.command(Buffer.from('put color blue'));
  const removal = { voters, learners: [], isForced: false };
  await expect(first.changeConfiguration({ ...removal, expectIndex: INDEX_ZERO })).rejects.toMatchObject({
    code: 'answered-no',
  });
  const { index } = first.status().configuration;
  const preview = await first.changeConfiguration({ ...removal, expectIndex: index, isDryRun: true });
  expect(preview).toEqual({ index });
  expect(first.status().configuration).toMatchObject({ index, phase: 'stable' });
  await first.changeConfiguration({ ...removal, expectIndex: index });
  expect(await second.stopped).toMatchObject({ code: 'removed' });
});
