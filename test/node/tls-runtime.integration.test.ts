import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { HttpServer } from '../../src/net/http/http-server.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';
import { createCluster } from '../../src/operate/local/cluster-file.ts';
import { launchNodes } from '../../src/operate/local/launch.ts';
import { runRollingRestart } from '../../src/operate/local/rolling-restart.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

describe.each(['Deno', 'Bun'])('on %s', (runtime) => {
  it('a node refuses to serve TLS before it has stored anything, and so do other servers and local clusters', async () => {
    const [directory, dataDir] = [temporaryDirectory(), temporaryDirectory()];
    const authority = await CertificateAuthority.create(directory);
    const file = await authority.issueFile('node-1', { name: '1', role: 'peer', hosts: [], days: 1 });
    const logger = { info() {}, warn() {} };
    Reflect.set(process.versions, runtime.toLowerCase(), '2.0.0');
    onTestFinished(() => void Reflect.deleteProperty(process.versions, runtime.toLowerCase()));

    const message = `A node cannot serve TLS safely on ${runtime}.`;
    await expect(startNode({ id: '1', dataDir, listen: '127.0.0.1:0', tls: file, logger })).rejects.toMatchObject({
      code: 'unsupported',
      message,
      suggestions: [`Run the node on Node.js. Clients can stay on ${runtime}.`],
    });
    expect(readdirSync(dataDir)).toEqual([]);
    const tls = { credentials: new Credentials([file]), acceptsPlain: true };
    expect(() => new HttpServer({ routes: [], headers: {}, tls, logger })).toThrow(message);
    const cluster = await createCluster(join(directory, 'cluster'), { machine: 'kv', ports: [1], tls: true });
    await expect(launchNodes(cluster, cluster.nodes, 'detached')).rejects.toThrow(message);
    await expect(runRollingRestart(cluster, cluster.nodes, 1, AbortSignal.abort()).next()).rejects.toThrow(message);
    await using plain = await startNode({ dataDir: join(directory, 'plain'), listen: '127.0.0.1:0', logger });
    expect(plain.url).toMatch(/^http:/);
  });
});
