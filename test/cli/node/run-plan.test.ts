import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import type { RunFlags } from '../../../src/cli/node/run-flags.ts';
import { planNodeRun } from '../../../src/cli/node/run-plan.ts';
import { type StartupSettings, toStartupSettings } from '../../../src/node/startup-settings.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';

const id = nodeId('1');
const listen = { host: '127.0.0.1', port: 1 };
const peers = [{ id, url: 'http://127.0.0.1:1' }];
const join = ['http://127.0.0.1:2'];

function plan(flags: Partial<RunFlags>, saved?: StartupSettings) {
  const { settings, policy } = planNodeRun(
    { id, listen, 'data-dir': 'missing', 'accept-plain': false, ...flags },
    'echo',
    saved,
  );
  return { ...settings, ...policy };
}

it.each<[Partial<RunFlags>, object]>([
  [
    {},
    {
      dataDir: resolve('missing'),
      machine: 'echo',
      peers,
      quickHttp: true,
      blankDirectory: 'initialize',
      seeds: undefined,
      keepsDamagedData: false,
    },
  ],
  [{ join }, { join: { servers: join, part: 'voter' }, peers: undefined }],
  [{ join, learner: true }, { join: { part: 'learner' } }],
  [{ join, standby: true }, { join: { part: 'none' } }],
  [{ join, peers, 'auto-join': true }, { seeds: { peers, services: join } }],
  [{ established: true }, { blankDirectory: 'refuse' }],
  [
    { 'keep-damaged': true, 'no-quick-http': true },
    { keepsDamagedData: true, quickHttp: false },
  ],
  [
    { 'election-timeout-ms': 900, 'heartbeat-ms': 7 },
    { electionTimeoutMs: 900, heartbeatMs: 7 },
  ],
  [
    { 'cluster-id': 'a', 'allowed-hosts': ['b'], moved: peers },
    { clusterId: 'a', allowedHosts: ['b'], moved: peers },
  ],
])('node run turns %j into its settings', (flags, expected) => {
  expect(plan(flags)).toMatchObject(expected);
});

it('an unfinished join may start empty in spite of --established', () => {
  expect(plan({ established: true }, plan({ join }))).toMatchObject({ blankDirectory: 'initialize' });
});

it('--auto-join keeps the addresses of an interrupted rejoin, which its flags may lack', () => {
  const resumed = plan({ peers, 'auto-join': true }, plan({ join }));
  expect(resumed.join?.servers).toEqual([peers[0]?.url, ...join]);
});

it('--no-deny-file unsets the saved file', () => {
  expect(plan({ 'no-deny-file': true }, { ...plan({}), denyFile: '/denied' }).denyFile).toBeUndefined();
});

it('--avoid-leading is saved until --no-avoid-leading unsets it', () => {
  const saved = toStartupSettings(plan({ 'avoid-leading': true }));
  expect(plan({}).avoidsLeading).toBeUndefined();
  expect(plan({ 'avoid-leading': false }, saved).avoidsLeading).toBe(true);
  expect(plan({ 'no-avoid-leading': true }, saved).avoidsLeading).toBeUndefined();
});

it('saves only the settings, in the order of existing files', () => {
  expect(Object.keys(toStartupSettings(plan({}))).join(' ')).toMatch(
    /^id name machine listen advertise join tls insecure allowedHosts denyFile electionTimeoutMs heartbeatMs avoidsLeading\b/,
  );
  expect(toStartupSettings(plan({}))).not.toHaveProperty('dataDir');
});
