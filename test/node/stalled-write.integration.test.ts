import fs from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startNode } from '../../src/index.ts';
import { STARTUP_FILE } from '../../src/raft/storage/layout.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };
const SEGMENT = 'log/00000000000000000001.log';

async function start(dataDir: string, listen: string | undefined, peers?: readonly string[]) {
  const node = await startNode({
    dataDir,
    listen,
    peers,
    electionTimeoutMs: 1_000,
    logger: { info() {}, warn() {} },
    onFailure() {},
  });
  onTestFinished(node.stop);
  return node;
}

/** Resolves when the next write to `file` has begun, with the function that lets it land. */
function stallNextWrite(file: string): Promise<() => void> {
  const { write } = fs;
  const { ino } = fs.statSync(file);
  const spy = vi.spyOn(fs, 'write');
  onTestFinished(() => spy.mockRestore());
  return new Promise((resolve) => {
    spy.mockImplementation((...args: Parameters<typeof write>) => {
      if (fs.fstatSync(args[0]).ino !== ino) return write(...args);
      spy.mockRestore();
      resolve(() => write(...args));
    });
  });
}

const waitForUnlock = (dataDir: string) =>
  eventually('the lock is released', () => !fs.existsSync(join(dataDir, 'lock')) || undefined);

it('a directory stays locked until a write that outlasted the stop has landed', async () => {
  const [dataDir, listen] = [temporaryDirectory(), `127.0.0.1:${(await reservePorts(1))[0]}`];
  const node = await start(dataDir, listen);
  await node.client.put('a', '1', PATIENT);
  const stalled = stallNextWrite(join(dataDir, SEGMENT));
  node.client.put('b', '2', PATIENT).catch(() => {});
  const land = await stalled;

  await node.stop();

  await expect(start(dataDir, listen)).rejects.toMatchObject({ code: 'already-running' });
  land();
  await waitForUnlock(dataDir);
  expect(await (await start(dataDir, listen)).client.get('a', PATIENT)).toBe('1');
});

it('a damaged node does not replace its data under a stalled write', async () => {
  const peers = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const dataDir = temporaryDirectory();
  const [node, other] = await Promise.all([
    start(dataDir, peers[0], peers),
    start(temporaryDirectory(), peers[1], peers),
    start(temporaryDirectory(), peers[2], peers),
  ]);
  const file = join(dataDir, SEGMENT);
  await other.client.put('a', 'intact', PATIENT);
  await eventually('it has the entry', () => fs.readFileSync(file).includes('intact') || undefined);
  const stalled = stallNextWrite(file);
  other.client.put('b', '2', PATIENT).catch(() => {});
  const land = await stalled;

  const fd = fs.openSync(file, 'r+');
  fs.writeSync(fd, 'broken', fs.readFileSync(file).indexOf('intact'));
  fs.closeSync(fd);

  expect(await node.stopped).toMatchObject({ code: 'disk-failed', cause: { code: 'damaged' } });
  expect(fs.readdirSync(dataDir)).toContain('lock');
  expect(fs.readdirSync(dataDir)).not.toContain('before-rejoin-1');
  land();
  await waitForUnlock(dataDir);
});

it('a start that fails after the server has started leaves no server on the directory', async () => {
  const dataDir = temporaryDirectory();
  const { rename } = fs;
  const spy = vi
    .spyOn(fs, 'rename')
    .mockImplementation((from, to, done) =>
      String(to).endsWith(STARTUP_FILE) ? done(new Error('EIO')) : rename(from, to, done),
    );
  onTestFinished(() => spy.mockRestore());

  await expect(start(dataDir, '127.0.0.1:0')).rejects.toMatchObject({ code: 'disk-failed' });

  // A store that is still open would retain the lock.
  expect(fs.readdirSync(dataDir)).not.toContain('lock');
});
