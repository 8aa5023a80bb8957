import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, request as sendRequest } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import { execa } from 'execa';
import { Agent, fetch } from 'undici';
import { expect, it, onTestFinished, type TestContext } from 'vitest';
import { LIST_ITEMS_MAX } from '../../src/lib/limits.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { exampleIn, ROOT, readDocument } from '../docs/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { requireProgram } from '../support/programs.ts';
import { RealCluster, THIS_PROGRAM } from '../support/real-cluster.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PREFIX = 'billing/';

type Site = Awaited<ReturnType<typeof startSite>>;

async function startSite(size: number, context: TestContext) {
  const [nginx, python] = [requireProgram('nginx', context), requireProgram('python3', context)];
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  const pem = readFileSync(await authority.issueFile('proxy', { name: '9', role: 'peer', hosts: [], days: 1 }));
  const issue = ['tls', 'issue', 'billing', '--role', 'write', '--prefix', PREFIX, '--token', '--ca', directory];
  const { stdout: token } = await execa(process.execPath, [THIS_PROGRAM, ...issue]);
  const cluster = await RealCluster.start(size, authority, { flags: ['--election-timeout-ms', '1500'] });
  const [port] = await reservePorts(1);
  const url = `https://127.0.0.1:${port}`;
  const dispatcher = new Agent({ connect: { ca: pem } });
  onTestFinished(() => dispatcher.destroy());
  const send = (path: string, init = {}) =>
    fetch(url + path, { ...init, dispatcher, headers: { authorization: `Bearer ${token}` } });
  return { nginx, python, directory, pem, token, cluster, url, send };
}

function startProgram(file: string, args: readonly string[], env = {}) {
  const child = execa(file, args, { env, reject: false, buffer: false });
  let errors = '';
  child.stderr.on('data', (chunk) => {
    errors += chunk;
  });
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await child;
  });
  return {
    stdin: child.stdin,
    stdout: child.stdout,
    expectRunning: () => expect(child.nodeChildProcess.exitCode, errors).toBeNull(),
  };
}

/** Runs the guide's block, with only its addresses and paths replaced. */
async function startNginx({ nginx, directory, url, send }: Site, upstreams: readonly string[]): Promise<void> {
  const hosts = upstreams.map((upstream) => new URL(upstream).host);
  const block = exampleIn(readDocument('docs/guides/any-language.md'), 'nginx')
    .replaceAll(/(?<=server )\S+:\d+/g, () => String(hosts.shift()))
    .replace(/(?<=listen )\d+/, new URL(url).host)
    .replaceAll('/etc/nginx/raft/', '');
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path temp;`);
  const main = 'daemon off; master_process off; pid nginx.pid; events {}';
  writeFileSync(join(directory, 'nginx.conf'), `${main} http { access_log off; ${paths.join(' ')} ${block} }`);
  const { expectRunning } = startProgram(nginx, ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr']);
  await eventually('nginx reaches a node', async () => {
    expectRunning();
    return (await send('/raft/status')).ok || undefined;
  });
}

function startExample({ python, directory, url, token }: Site, name: string, ca = 'ca.crt') {
  const env = { RAFT_TOKEN: token, SSL_CERT_FILE: join(directory, ca), no_proxy: '127.0.0.1' };
  const program = startProgram(python, [join(ROOT, 'examples/client.py'), url, PREFIX, name], env);
  const caches: Record<string, string>[] = [];
  const counts: number[] = [];
  createInterface(program.stdout).on('line', (line) => {
    // The final kill can cut a line short.
    const { cache, count } = /(\}|\d)\}$/.test(line) ? JSON.parse(line) : { cache: undefined, count: undefined };
    if (cache !== undefined) caches.push(cache);
    if (count !== undefined) counts.push(count);
  });
  const waitUntil = (what: string, isDone: () => boolean | Promise<boolean>) =>
    eventually(
      `${name}: ${what}`,
      async () => {
        program.expectRunning();
        return (await isDone()) || undefined;
      },
      180_000,
    );
  const increment = async () => {
    const { length } = counts;
    program.stdin.write('\n');
    await waitUntil('it has counted', () => counts.length > length);
  };
  return { name, caches, counts, increment, waitUntil };
}

async function expectExact({ cluster }: Site, examples: readonly ReturnType<typeof startExample>[]): Promise<void> {
  const counts = examples.flatMap((example) => example.counts).sort((a, b) => a - b);
  expect(counts).toEqual(counts.map((_, i) => i + 1));
  for (const { name, caches, waitUntil } of examples) {
    await waitUntil('it is registered, and its cache equals the store', async () => {
      const store = Object.fromEntries(await cluster.client.list(PREFIX));
      expect(store[`${PREFIX}counter`]).toBe(String(counts.length));
      return `${PREFIX}workers/${name}` in store && isDeepStrictEqual(caches.at(-1), store);
    });
    const cachedCounts = caches.map((cache) => Number(cache[`${PREFIX}counter`] ?? 0));
    expect(cachedCounts).toEqual(cachedCounts.toSorted((a, b) => a - b));
  }
}

/** Starts a relay that loses the first response to each write, like a node that dies before it answers. */
async function startLossyRelay(
  { pem, cluster }: Site,
  isHung = (_body: string) => false,
  ownPem = pem,
): Promise<string> {
  const seen = new Set<string>();
  const server = createServer({ key: ownPem, cert: ownPem }, async (request, response) => {
    const { method, url, headers } = request;
    const body = await buffer(request).catch(() => '');
    if (isHung(String(body))) return;
    const write = method === 'PUT' || body.includes('counter", "value"') ? `${url} ${body}` : undefined;
    const relayed = sendRequest(
      `${cluster.nodes[0]?.url}${url}`,
      { method, headers, ca: pem, agent: false },
      (answer) => {
        if (write === undefined || seen.has(write))
          return answer.pipe(response.writeHead(Number(answer.statusCode), answer.headers));
        seen.add(write);
        return response.destroy();
      },
    );
    response.on('close', () => relayed.destroy());
    relayed.on('error', () => response.destroy()).end(body);
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('the example keeps its cache and counter exact behind nginx, while leaders are killed', async (context) => {
  const site = await startSite(3, context);
  const { cluster } = site;
  const transact = (changes: readonly object[]) => cluster.client.command(JSON.stringify({ op: 'txn', changes }));
  const put = (name: string) => ({ op: 'put', key: PREFIX + name, value: `é\n${name}` });
  await transact(Array.from({ length: LIST_ITEMS_MAX + 1 }, (_, i) => put(`old/${i}`)));
  await startNginx(
    site,
    cluster.nodes.map(({ url }) => url),
  );
  const examples = ['a', 'b'].map((name) => startExample(site, name));
  await Promise.all(examples.map(({ increment }) => increment()));

  for (let round = 0; round < 3; round++) {
    let isReplaced = false;
    const replaceLeader = async () => {
      const leader = await cluster.leader();
      await cluster.kill(leader);
      await transact([put(`new/${round}`), { op: 'delete', key: `${PREFIX}old/${round}` }]);
      cluster.restart(leader);
      await cluster.leader();
      isReplaced = true;
    };
    const counting = examples.map(async ({ increment }) => {
      while (!isReplaced) await increment();
    });
    await Promise.all([replaceLeader(), ...counting]);
  }

  await expectExact(site, examples);
});

it('neither nginx nor the example writes twice if a response is lost', async (context) => {
  const site = await startSite(1, context);
  const relay = await startLossyRelay(site);
  await startNginx(site, [relay, relay, relay]);

  expect((await site.send(`/kv/${PREFIX}once`, { method: 'PUT', body: 'v' })).status).toBe(502);
  const example = startExample(site, 'a');
  await example.waitUntil('it has a cache', () => example.caches.length > 0);
  for (let i = 0; i < 2; i++) await example.increment();

  await expectExact(site, [example]);
  // The example prints its cache after each write, so a repeated write would print the same one again.
  expect(example.caches.filter((cache, i) => isDeepStrictEqual(cache, example.caches[i - 1]))).toEqual([]);
});

it('the example keeps its lease if two renewals in a row reach a hung node', async (context) => {
  const site = await startSite(1, context);
  const renewals: string[] = [];
  const url = await startLossyRelay(site, (body) => body.includes('renew') && renewals.push(body) <= 2);
  await startExample({ ...site, url }, 'a').waitUntil('it has renewed', () => renewals.length >= 4);
  expect(new Set(renewals).size).toBe(1);
});

it('the example and nginx trust an intermediate CA without its root', async (context) => {
  const site = await startSite(1, context);
  requireProgram('openssl', context);
  const run = (line: string) => execa(line, { shell: true, cwd: site.directory });
  const create = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
  const authority = '-addext keyUsage=keyCertSign';
  for (const [name, options] of [
    ['root', authority],
    ['intermediate', `${authority} -CA root.crt -CAkey root.key`],
    [
      'node',
      '-addext subjectAltName=DNS:localhost,IP:127.0.0.1 -addext basicConstraints=CA:FALSE -CA intermediate.crt -CAkey intermediate.key',
    ],
  ])
    await run(`${create} -subj /CN=${name} -keyout ${name}.key -out ${name}.crt ${options}`);
  const chain = ['node.key', 'node.crt', 'intermediate.crt'].map((name) => readFileSync(join(site.directory, name)));
  const url = await startLossyRelay(site, undefined, Buffer.concat(chain));

  await expect(startExample({ ...site, url }, 'a').increment()).rejects.toThrow("'code': 'certificate'");
  const example = startExample({ ...site, url }, 'b', 'intermediate.crt');
  await example.increment();
  await expectExact(site, [example]);

  await run(
    exampleIn(readDocument('docs/guides/any-language.md'), 'nginx-intermediate').replace('/etc/nginx/raft/', ''),
  );
  await startNginx(site, [url, url, url]);
});
