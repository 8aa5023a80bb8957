import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../../src/index.ts';
import { createInitialMember } from '../../support/initial-member.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft } from './runner.ts';

it('status advises no recovery while a new cluster waits, although one node has already bootstrapped', async () => {
  const urls = (await reservePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const peers = urls.map((url, i) => `${i + 1}=${url}`);
  for (const id of ['1', '2']) {
    const dataDir = temporaryDirectory();
    if (id === '1') await createInitialMember(dataDir, id, peers.join());
    const node = await startNode({ id, peers, dataDir, logger: { info() {}, warn() {} } });
    onTestFinished(() => node.stop());
  }

  const { stdout } = await raft(patient(['status', '--server', urls.join()]));

  expect(stdout).toContain(urls[2]?.slice('http://'.length));
  expect(stdout).not.toMatch(/recover/);
});
