import { execa } from 'execa';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it.each(['v8.getHeapSpaceStatistics', 'v8.getHeapStatistics', 'PerformanceObserver.prototype.observe'])(
  'a node runs, and reports no heap, without %s',
  async (name) => {
    const program = `
    import { syncBuiltinESMExports } from 'node:module';
    import v8 from 'node:v8';
    ${name} = () => { throw new Error('not yet implemented'); };
    syncBuiltinESMExports();
    const raft = await import(${JSON.stringify(new URL('../../../dist/index.js', import.meta.url))});
    const server = raft.createServer({ id: '1', dataDir: process.argv[1], apply: (_, command) => command });
    server.setConfiguration([await raft.httpPeer(await raft.httpTransport(server, { port: 0 }))]);
    await server.start();
    console.log(server.stats().process.heap);
    await server.stop();`;
    const { stdout } = await execa(process.execPath, ['--input-type=module', '--eval', program, temporaryDirectory()]);
    expect(stdout).toContain('undefined');
  },
);
