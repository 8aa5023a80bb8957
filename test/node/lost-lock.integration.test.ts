import { statSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createServer, KvMachine, LocalHub, localPeer, type Server } from '../../src/index.ts';
import { DATA_LOCK_RECHECK_MS, SEGMENT_PREALLOCATION_BYTES } from '../../src/lib/limits.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it('a server whose lock is deleted stops, and does not touch its files any more', async () => {
  const { server, directory } = await startAlone();
  await server.command(Buffer.from('put before yes'));
  // The worst moment: the lock was seen intact just before its loss is noticed.
  const lastSeenMs = Date.now();
  const now = vi.spyOn(Date, 'now').mockReturnValue(lastSeenMs);
  onTestFinished(() => now.mockRestore());
  await server.command(Buffer.from('put again yes'));

  unlinkSync(join(directory, 'lock'));

  expect(await server.stopped).toMatchObject({
    code: 'already-running',
    message: expect.stringContaining('lock was deleted or replaced'),
  });
  // A clean stop would cut what is filled ahead: the file may be another process's by now.
  expect(statSync(join(directory, 'log', '00000000000000000001.log')).size).toBe(SEGMENT_PREALLOCATION_BYTES);
});

it('a server whose lock is deleted acknowledges nothing more, also before its next heartbeat', async () => {
  const { server, directory } = await startAlone();
  unlinkSync(join(directory, 'lock'));
  const { now } = Date;
  vi.spyOn(Date, 'now').mockImplementation(() => now() + DATA_LOCK_RECHECK_MS);
  onTestFinished(() => void vi.restoreAllMocks());

  await expect(server.command(Buffer.from('put after yes'))).rejects.toMatchObject({ name: 'RaftError' });
});

/** A cluster of one. */
async function startAlone(): Promise<{ readonly server: Server; readonly directory: string }> {
  const directory = temporaryDirectory();
  const server = createServer({ id: '1', dataDir: directory, apply: new KvMachine() });
  onTestFinished(() => server.stop());
  new LocalHub().connect(server);
  server.setConfiguration([localPeer(server)]);
  await server.start();
  await eventually('it leads', () => (server.status().role === 'leader' ? true : undefined));
  return { server, directory };
}
