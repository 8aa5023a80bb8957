import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { assert, expect, it } from 'vitest';
import { NodeProbe } from '../../src/client/node-probe.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';
import { VERSION } from '../../src/node/version.ts';
import { mergeNodeEvents } from '../../src/operate/health/cluster-events.ts';
import { buildObservation } from '../../src/operate/health/observation.ts';
import { findProblems, threeNodes } from '../operate/health/reports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it('a node that takes connections and does not answer is silent, with TLS as well as without', async () => {
  const authority = await CertificateAuthority.create(join(temporaryDirectory(), 'tls'));
  const ann = await authority.issueFile('ann', { name: 'ann', role: 'read', hosts: [], days: 1 });
  const server = createServer(() => {}).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  const port = typeof address === 'string' ? address : address?.port;
  const probe = new NodeProbe(new Credentials([ann]));
  try {
    for (const scheme of ['http', 'https'])
      expect(await probe.fetchReport(`${scheme}://127.0.0.1:${port}`, { timeoutMs: 300 })).toEqual({
        type: 'silent',
        reason: `it accepts connections at 127.0.0.1:${port}, but does not answer`,
      });
  } finally {
    probe.close();
    server.close();
  }
});

it('the code of a rejection is taken from another node, unless it is unknown', async () => {
  const denials = [
    { cause: 'client-expired', limitMs: 1_000 },
    { cause: 'client-expired', limitMs: 1e30 },
    { cause: 'of-a-later-release' },
    undefined,
  ];
  const server = createHttpServer((request, response) => {
    const denial = denials[Number(request.url?.at(-1))];
    response.end(JSON.stringify({ type: 'forbidden', reason: 'it says no', denial }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const probe = new NodeProbe(undefined);
  try {
    const answers = denials.map((_, i) => probe.fetchReportVia(url, String(i), { timeoutMs: 10_000 }));
    expect(await Promise.all(answers)).toEqual(
      [denials[0], { cause: 'client-expired' }, undefined, undefined].map((denial) => ({
        type: 'forbidden',
        reason: 'it says no',
        denial,
      })),
    );
  } finally {
    probe.close();
    server.close();
  }
});

it('the report of a release with fewer statistics still shows that it is too old', async () => {
  const [oldResult, ...others] = threeNodes({
    1: { status: { version: '0.6.0' } },
    2: { status: { version: VERSION } },
    3: { status: { version: VERSION } },
  });
  assert(oldResult?.response.type === 'report');
  const { report } = oldResult.response;
  const added =
    /^(electionTimeoutMs|applyBacklogMs|writes|contacts|watches|leases|locks|snapshotIndex|membersBeforeEvents|transfers|moves|removals|electionsWon)$/;
  const body = JSON.stringify(report, (key, value) => (added.test(key) ? undefined : value));
  await using server = createHttpServer((_, response) => response.end(body)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  using probe = new NodeProbe(undefined);

  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const response = await probe.fetchReport(url, { timeoutMs: 10_000 });
  const observation = buildObservation([{ ...oldResult, response }, ...others], { knownNodes: [] }, 1_000);

  expect(mergeNodeEvents(observation)).toEqual([]);
  expect(findProblems(observation, { isLocal: false }).map(({ code }) => code)).toEqual(['release-too-old']);
});
