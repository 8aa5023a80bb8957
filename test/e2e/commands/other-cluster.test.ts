import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

let before: TestCluster;
let after: TestCluster;
let port: number;

/** The second cluster has the ports of the first one, which is stopped. */
beforeAll(async () => {
  before = await TestCluster.create('before');
  after = await TestCluster.create('after');
  port = requirePresent((await reservePorts(1))[0], 'a port');
  await before.do(`cluster up -n 1 --base-port ${port} --detach`);
  await before.put({ owner: 'before' });
  await before.do('cluster down');
  await after.do(`cluster up -n 1 --base-port ${port} --detach`);
  await after.put({ owner: 'after' });
});

afterAll(async () => {
  await before[Symbol.asyncDispose]();
  await after[Symbol.asyncDispose]();
});

describe('a cluster directory whose addresses another cluster uses', () => {
  it.each([
    'kv get owner',
    'kv put owner stranger',
    'command put\towner\tstranger',
    'config get',
    'config remove node1',
    'leader show',
    'leader transfer',
    'upgrade finish',
  ])('%s changes nothing and says who answers', async (command) => {
    const { code, stderr } = await before.run(...command.split(' '));

    expect(stderr).toMatch(
      /^Error: The cluster in .*before is stopped, and another one uses its addresses: node1, process \d+,/,
    );
    expect(code).toBe(78);
    expect(await after.get('owner')).toBe('after');
  });

  it('saves no backup of the other one', async () => {
    const path = temporaryDirectory();
    const file = join(path, 'backup');
    expect(await raft(['snapshot', 'save', file, '--dir', before.dir])).toMatchObject({ code: 78 });
    expect(await raft(['snapshot', 'inspect', file])).toMatchObject({ code: 66 });
  });
});

it('a client does not follow its servers to another cluster', async () => {
  const client = createClient({ servers: `127.0.0.1:${port}` });
  try {
    await client.command('put a 1');
    await after.do('cluster down');
    await before.do('cluster up --detach');
    await expect(client.command('put a 2')).rejects.toMatchObject({ code: 'configuration' });
    const watch = client.watch({ key: 'a' })[Symbol.asyncIterator]();
    await expect(watch.next()).rejects.toMatchObject({ code: 'configuration' });
  } finally {
    client.close();
  }
});
