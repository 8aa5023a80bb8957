import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createServer, KvMachine, LocalHub, localPeer, type Server } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const FIRST_SEGMENT = 'log/00000000000000000001.log';

async function startAlone(dataDir: string): Promise<Server> {
  const server = createServer({ id: '1', dataDir, apply: new KvMachine() });
  onTestFinished(() => server.stop());
  new LocalHub().connect(server);
  server.setConfiguration([localPeer(server)]);
  await server.start();
  await waitUntilReady(server);
  return server;
}

function waitUntilReady(server: Server): Promise<boolean> {
  return eventually('it is ready', () =>
    server.ready().then(
      () => true,
      () => undefined,
    ),
  );
}

async function readKey(server: Server): Promise<string> {
  return Buffer.from(await server.query(Buffer.from('get key'), 'linearizable')).toString();
}

// On Windows, an open file cannot be replaced.
describe.skipIf(process.platform === 'win32')('a node that loses files', () => {
  it('serves only reads until it has written them again', async () => {
    const directory = temporaryDirectory();
    const server = await startAlone(directory);
    await server.command(Buffer.from('put key before'));
    writeFileSync(join(directory, 'other'), 'another file');
    renameSync(join(directory, 'other'), join(directory, FIRST_SEGMENT));
    await eventually('it says why', () => server.stats().disk.restoreFailure);

    await expect(server.command(Buffer.from('put key refused'))).rejects.toMatchObject({ code: 'disk-full' });
    await expect(server.ready()).rejects.toMatchObject({ code: 'damaged' });
    expect(await readKey(server)).toContain('before');
    await server.snapshot();

    rmSync(join(directory, FIRST_SEGMENT));
    await waitUntilReady(server);
    await server.command(Buffer.from('put key after'));
    await server.stop();
    expect(await readKey(await startAlone(directory))).toContain('after');
  });

  it('saves its state when it is stopped at once', async () => {
    const directory = temporaryDirectory();
    let server = await startAlone(directory);
    await server.command(Buffer.from('put key kept'));
    while (readdirSync(join(directory, 'log')).length < 2)
      await server.command(Buffer.from(`put large ${'x'.repeat(900_000)}`));

    // The first loss compacts the log, so that a restart needs the snapshot.
    for (const name of ['log', 'snapshots']) {
      rmSync(join(directory, name), { recursive: true });
      await server.stop();
      server = await startAlone(directory);
      expect(await readKey(server)).toContain('kept');
    }
  });

  it('does not create its data directory again', async () => {
    const directory = join(temporaryDirectory(), 'data');
    const server = await startAlone(directory);
    await server.command(Buffer.from('put key kept'));
    renameSync(directory, `${directory}.away`);
    await server.stop();
    expect(existsSync(directory)).toBe(false);
  });
});
