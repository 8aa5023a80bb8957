import { expect, it } from 'vitest';
import { toHostPort } from '../../../src/client/addresses.ts';
import { fetchNodeIdentity } from '../../../src/client/node-identity.ts';
import { startNode } from '../../../src/index.ts';
import { checkIgnoredJoin } from '../../../src/node/membership/ignored-join.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a node warns if only another cluster answers at its join addresses, also if that starts later', async () => {
  const [own = '', peer = '', foreign = ''] = (await reservePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (text: string) => text.includes('does not join') && warnings.push(text) };
  const dataDir = temporaryDirectory();
  const place = (url: string) => ({ listen: new URL(url).host, dataDir: temporaryDirectory(), logger });
  await using founder = await startNode({ ...place(own), dataDir });
  await using _peer = await startNode({ ...place(peer), join: own });
  await founder.stop();

  await using restarted = await startNode({ dataDir, logger, join: [own, foreign] });
  await using _stranger = await startNode(place(foreign));
  await eventually('it warns', () => warnings.length > 0);

  const check = (servers: string[], predecessorId?: string) => {
    const node = {
      dataDir,
      logger,
      listen: toHostPort(own),
      credentials: undefined,
      predecessorId,
      isLoneFounder: () => false,
    };
    return checkIgnoredJoin({ ...node, join: { servers, part: 'voter' } }, restarted.stopped);
  };
  await check([foreign, peer]);
  await check([foreign], (await fetchNodeIdentity(foreign, undefined)).clusterId ?? '');
  await Promise.all([check([own]), restarted.stop()]);
  expect(warnings).toEqual([expect.stringContaining(`raft node rejoin --data-dir ${dataDir} --server ${foreign}`)]);
});

it('a node that was founded alone stops if it is told to join a cluster with a leader, and keeps its data', async () => {
  const [own = '', foreign = ''] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const logger = { info: () => {}, warn: () => {} };
  const dataDir = temporaryDirectory();
  await using founder = await startNode({ listen: own, dataDir, logger });
  await founder.client.put('key', 'kept');
  await founder.stop();

  await using misjoined = await startNode({ dataDir, logger, join: foreign });
  const { stopped } = misjoined;
  expect(await misjoined.client.get('key')).toBe('kept');
  await using _stranger = await startNode({ listen: foreign, dataDir: temporaryDirectory(), logger });
  const suggestions = [expect.stringContaining('remove --join'), expect.stringContaining('raft node rejoin')];
  expect(await stopped).toMatchObject({ code: 'configuration', suggestions });
  process.exitCode = undefined;

  await using alone = await startNode({ dataDir, logger });
  expect(await alone.client.get('key')).toBe('kept');
});
