import { expect, it } from 'vitest';
import { startNode } from '../../../src/index.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a list has the index of the state that it read, whether it is local, forwarded or stale', async () => {
  await using leader = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  await leader.ready({ timeoutMs: 60_000 });
  await using follower = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', join: [leader.url] });
  await follower.ready({ timeoutMs: 60_000 });
  const { client } = leader;
  const urls = [leader.url, follower.url];
  const fetchApplied = () => Promise.all(urls.map(async (url) => (await client.status(url)).lastApplied));
  const written = await client.command('put a/k 1');
  // This entry changes no key, so neither the items nor the store's history have its index.
  const { index: lastIndex } = await client.command('get a/k');

  async function expectIndexedList(url: string, consistency: string): Promise<void> {
    const page = await eventually('the node lists the keys', async () => {
      const response = await fetch(`${url}/kv/?prefix=a/&consistency=${consistency}`);
      return response.ok ? ((await response.json()) as { items: unknown; index: number }) : undefined;
    });
    expect(page.items).toEqual([{ key: 'a/k', value: '1', index: written.index }]);
    expect(page.index).toBeGreaterThanOrEqual(lastIndex);
    expect(page.index).toBeLessThanOrEqual(Math.max(...(await fetchApplied())));
  }

  for (const url of urls) await expectIndexedList(url, 'linearizable');
  await eventually('all have applied', async () => Math.min(...(await fetchApplied())) >= lastIndex);
  for (const url of urls) await expectIndexedList(url, 'stale');
});
