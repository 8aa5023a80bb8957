import { expect, it } from 'vitest';
import { EtcdWatcher } from '../../../src/foreign/etcd/live/etcd-watcher.ts';
import { startEtcd } from '../../interop/etcd.ts';
import { eventually } from '../../support/eventually.ts';

/** Its members, its first leader, the name of this member, and the version of the cluster. */
const FIRST_ENTRIES = 4;

it('watching an idle etcd adds nothing to its log', async (context) => {
  const { url } = await startEtcd(context);
  const before = await eventually('its log is at rest', async () => {
    const index = (await fetchCommitIndex(url)) ?? 0;
    return index >= FIRST_ENTRIES ? index : undefined;
  });
  // The watcher gives up on a slow response. Only a look without an answer is repeated.
  for (let looks = 0; looks < 3; looks++)
    expect(await eventually('it answers', () => fetchCommitIndex(url))).toBe(before);
});

/** A first look sends every request that there is. */
async function fetchCommitIndex(url: string): Promise<number | undefined> {
  const watcher = new EtcdWatcher({ urls: [url], etcdctl: { flags: {}, flagsFromEnvironment: [] } });
  try {
    const { nodes } = await watcher.poll(60_000);
    return nodes[0]?.commitIndex ?? undefined;
  } finally {
    watcher.close();
  }
}
