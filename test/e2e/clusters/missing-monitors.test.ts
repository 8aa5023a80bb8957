import { execa } from 'execa';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a node runs, and reports no heap, if the runtime cannot observe its collections', async () => {
  const program = `
    PerformanceObserver.prototype.observe = () => { throw new Error('not yet implemented'); };
    const raft = await import(${JSON.stringify(new URL('../../../dist/index.js', import.meta.url))});
    const server = raft.createServer({ id: '1', dataDir: process.argv[1], apply: (_, command) => command });
    server.setConfiguration([await raft.httpPeer(await raft.httpTransport(server, { port: 0 }))]);
    await server.start();
    console.log(server.stats().process.heap);
    await server.stop();`;
  const { stdout } = await execa(process.execPath, ['--input-type=module', '--eval', program, temporaryDirectory()]);
  expect(stdout).toContain('undefined');
});
