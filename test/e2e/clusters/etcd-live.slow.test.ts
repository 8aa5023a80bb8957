import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { EtcdWatcher } from '../../../src/operate/etcd/etcd-watcher.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Its members, its first leader, the name of this member, and the version of the cluster. */
const FIRST_ENTRIES = 4;

it('watching an idle etcd adds nothing to its log', async ({ skip }) => {
  const program = (process.env.PATH ?? '')
    .split(delimiter)
    .map((folder) => join(folder, 'etcd'))
    .find(existsSync);
  if (program === undefined) return skip('there is no etcd on the PATH');
  const url = await startEtcd(program);
  const before = await eventually('its log is at rest', async () => {
    const index = await commitIndexAt(url);
    return index >= FIRST_ENTRIES ? index : undefined;
  });
  for (let looks = 0; looks < 3; looks++) expect(await commitIndexAt(url)).toBe(before);
});

/** A first look sends every request that there is. */
async function commitIndexAt(url: string): Promise<number> {
  const watcher = new EtcdWatcher({ urls: [url], etcdctl: { flags: {}, flagsFromEnvironment: [] } });
  try {
    const { nodes } = await watcher.poll(3_000);
    return nodes[0]?.commitIndex ?? 0;
  } finally {
    watcher.close();
  }
}

async function startEtcd(program: string): Promise<string> {
  const [client, peer] = (await reservePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const options = {
    name: 'm1',
    'data-dir': temporaryDirectory(),
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
    'initial-cluster': `m1=${peer}`,
  };
  const words = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
  const child: ChildProcess = spawn(program, words, { stdio: 'ignore' });
  const ended = once(child, 'exit');
  onTestFinished(async () => {
    child.kill();
    await ended;
  });
  return client ?? '';
}
