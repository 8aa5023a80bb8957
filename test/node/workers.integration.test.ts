import { once } from 'node:events';
import { readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const LIBRARY = new URL('../../dist/index.js', import.meta.url);
const REFUSAL = { code: 'already-running', message: expect.stringContaining('in this process') };

function saveProgram(source: string): string {
  const file = join(temporaryDirectory(), 'main.mjs');
  writeFileSync(file, `import { startNode } from ${JSON.stringify(LIBRARY)};${source}`);
  return file;
}

it('workers of node:cluster share neither a port nor a directory', async () => {
  const [port] = await reservePorts(1);
  const program = saveProgram(`
    import cluster from 'node:cluster';
    import { once } from 'node:events';
    if (cluster.isWorker) {
      process.on('message', (options) => startNode(options).then(({ url }) => url, ({ code }) => code).then((result) => process.send(result)));
      process.send('up');
    } else {
      const workers = [cluster.fork(), cluster.fork()];
      const receive = () => Promise.all(workers.map(async (worker) => (await once(worker, 'message'))[0]));
      const start = async (port, dataDirs) => {
        workers.forEach((worker, i) => worker.send({ dataDir: dataDirs[i], listen: '127.0.0.1:' + port }));
        return (await receive()).sort();
      };
      await receive();
      console.log(JSON.stringify([await start(${port}, ['a', 'b']), await start(0, ['c', 'd']), await start(0, ['e', 'e'])]));
      for (const worker of workers) worker.process.kill('SIGKILL');
    }`);

  const { stdout } = await execa(process.execPath, [program], { cwd: temporaryDirectory(), timeout: 100_000 });

  const [samePort, freePorts, sameDirectory] = JSON.parse(stdout);
  const url = expect.stringMatching(/^http:/);
  expect(samePort).toEqual(['address-in-use', url]);
  expect([...new Set(freePorts)]).toEqual([url, url]);
  expect(sameDirectory).toEqual(['already-running', url]);
});

describe.runIf(process.platform === 'linux')('the directory of a worker thread', () => {
  /** The thread acknowledges a write, and then runs `ending`. */
  async function startThread(ending: string) {
    const options = { dataDir: temporaryDirectory(), listen: `127.0.0.1:${(await reservePorts(1))[0]}` };
    const program = saveProgram(`
      import fs from 'node:fs';
      import { parentPort, workerData } from 'node:worker_threads';
      await (await startNode(workerData)).client.put('a', '1', { timeoutMs: 60000 });
      parentPort.once('message', () => { ${ending} }).postMessage('up');`);
    const worker = new Worker(program, { workerData: options }).on('error', () => {});
    onTestFinished(async () => void (await worker.terminate()));
    await once(worker, 'message');
    const exited = new Promise((resolve) => worker.once('exit', resolve));
    worker.postMessage('go');
    return { worker, exited, dataDir: options.dataDir };
  }

  async function expectToReopen(dataDir: string): Promise<void> {
    const node = await startNode({ dataDir });
    onTestFinished(node.stop);
    expect(await node.client.get('a', { timeoutMs: 60_000 })).toBe('1');
  }

  it('stays locked while the thread is blocked, even without a socket and a heartbeat', async () => {
    const { worker, dataDir } = await startThread('Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);');
    for (const name of readdirSync(dataDir)) if (name.endsWith('.socket')) rmSync(join(dataDir, name));
    utimesSync(join(dataDir, 'lock'), 0, 0);

    await expect(startNode({ dataDir })).rejects.toMatchObject(REFUSAL);
    await worker.terminate();
    await expectToReopen(dataDir);
  });

  it('stays locked after an uncaught error until the last write has ended', async () => {
    const pipe = join(temporaryDirectory(), 'pipe');
    await execa('mkfifo', [pipe]);
    // The write is larger than the pipe's buffer, so it lasts until the test reads it.
    const { exited, dataDir } = await startThread(`
      fs.write(fs.openSync(${JSON.stringify(pipe)}, 'r+'), Buffer.alloc(2 ** 21), () => {});
      fs.readSync(fs.openSync(${JSON.stringify(pipe)}, 'r'), Buffer.alloc(1));
      throw new Error('a bug');`);
    try {
      await eventually('the socket is closed', () => !readdirSync(dataDir).join().includes('.socket') || undefined);
      await expect(startNode({ dataDir })).rejects.toMatchObject(REFUSAL);
    } finally {
      await readFile(pipe);
    }
    await exited;
    await expectToReopen(dataDir);
  });
});
