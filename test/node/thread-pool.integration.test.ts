import { execFileSync } from 'node:child_process';
import { closeSync, openSync, read, writeSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { PATHS } from '../../src/net/http/paths.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it('a node whose program fills the thread pool says so, in its log and in its report', async () => {
  const directory = temporaryDirectory();
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (text: string) => warnings.push(text) };
  await using node = await startNode({ dataDir: join(directory, 'data'), listen: '127.0.0.1:0', logger });
  await node.client.put('a', '1');

  // Each read of an empty pipe occupies a thread.
  execFileSync('mkfifo', [join(directory, 'pipe')]);
  const pipe = openSync(join(directory, 'pipe'), 'r+');
  onTestFinished(() => closeSync(pipe));
  const threadCount = Number(process.env.UV_THREADPOOL_SIZE ?? 4);
  const jobs = Array.from({ length: threadCount }, () => promisify(read)(pipe, Buffer.alloc(1), 0, 1, null));
  const written = node.client.put('a', '2', { timeoutMs: 60_000 });
  try {
    await expect.poll(() => warnings.join(), { timeout: 20_000 }).toContain('UV_THREADPOOL_SIZE');
    const response = await fetch(`${node.url}${PATHS.stats}`);
    expect(await response.json()).toMatchObject({ stats: { isThreadPoolFull: true } });
  } finally {
    writeSync(pipe, 'x'.repeat(threadCount));
    await Promise.all([...jobs, written]);
  }
});
