import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parsePeers } from '../../src/client/addresses.ts';
import { type NodeFlags, resolveNodeSettings } from '../../src/node/node-settings.ts';
import { nodeId } from '../../src/raft/model/brands.ts';

const PEERS = parsePeers('1=http://127.0.0.1:7600,2=http://10.0.0.2:7600');
const refused = expect.objectContaining({ code: 'usage' });

let dataDir: string;

beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'raft-node-options-'));
});

afterEach(() => rm(dataDir, { recursive: true, force: true }));

describe('the settings of a new node', () => {
  const settings = (flags: NodeFlags) => resolveNodeSettings({ id: nodeId('1'), ...flags }, undefined, dataDir);

  it('need an id, but the error first asks whether the disk of an old node is missing', () => {
    expect(() => resolveNodeSettings({}, undefined, dataDir)).toThrow(
      expect.objectContaining({ suggestions: [expect.stringContaining('mounted'), expect.stringContaining('--id 1')] }),
    );
  });

  it('have the address that --peers gives it', () => {
    expect(settings({ peers: PEERS })).toMatchObject({
      name: 'node-1',
      listen: { host: '127.0.0.1', port: 7600 },
      advertise: 'http://127.0.0.1:7600',
      peers: PEERS,
    });
  });

  it('need --listen and a certificate to accept connections from other machines', () => {
    const away = { id: nodeId('2'), peers: PEERS };
    const everywhere = { ...away, listen: { host: '0.0.0.0', port: 7600 } };
    const tls = { files: ['/tls/node-2.pem'], acceptsPlain: false };

    expect(() => settings(away)).toThrow(refused);
    expect(() => settings(everywhere)).toThrow(/needs a certificate/);
    const peers = parsePeers('1=127.0.0.1:7600,2=10.0.0.2:7600', 'https');
    expect(settings({ ...everywhere, peers, tls }).listen.host).toBe('0.0.0.0');
    expect(settings({ ...everywhere, insecure: true }).listen.host).toBe('0.0.0.0');
  });

  it('without peers are those of a cluster of one, at an address that others can use', () => {
    const listen = { host: '::1', port: 7600 };

    expect(settings({ listen }).peers).toEqual([{ id: '1', url: 'http://[::1]:7600' }]);
    expect(settings({ listen, advertise: 'http://node1:80' }).peers).toEqual([{ id: '1', url: 'http://node1:80' }]);
    expect(() => settings({ listen: { host: '127.0.0.1', port: 0 } })).toThrow(refused);
    expect(() => settings({ listen: { host: '0.0.0.0', port: 80 } })).toThrow(refused);
    expect(() => settings({})).toThrow(refused);
  });

  it('found a cluster beyond loopback only if asked to', async () => {
    const flags = { listen: { host: '0.0.0.0', port: 80 }, advertise: 'http://node1:80', insecure: true };
    const ways = [expect.stringContaining('--join URL'), expect.stringContaining('--peers 1=http://node1:80')];
    expect(() => settings(flags)).toThrow(
      expect.objectContaining({ code: 'usage', suggestions: expect.arrayContaining(ways) }),
    );
    expect(settings({ ...flags, peers: [{ id: nodeId('1'), url: flags.advertise }] }).peers).toHaveLength(1);
    // Opening the directory then reports the lost or damaged data.
    expect(() => settings({ ...flags, isEstablished: true })).not.toThrow();
    await mkdir(join(dataDir, 'log'));
    expect(() => settings(flags)).not.toThrow();
  });

  it('have no addresses without TLS if they have a certificate, except while a cluster moves to TLS', () => {
    const tls = { files: ['/tls/node-1.pem'], acceptsPlain: false };
    const join = { servers: ['http://10.0.0.2:7600'], part: 'voter' } as const;
    const listen = { host: '127.0.0.1', port: 7600 };

    expect(() => settings({ peers: PEERS, tls })).toThrow('http://127.0.0.1:7600 does not use TLS');
    expect(() => settings({ listen, join, tls })).toThrow('http://10.0.0.2:7600 does not use TLS');
    expect(settings({ peers: PEERS, tls: { ...tls, acceptsPlain: true } }).peers).toBe(PEERS);
  });

  it('leave the peers to a data directory that knows them', async () => {
    await writeFile(join(dataDir, 'node.json'), '{}');

    expect(settings({ listen: { host: '127.0.0.1', port: 7600 } }).peers).toBeUndefined();
  });

  it('must not contradict each other', () => {
    expect(() => settings({ peers: PEERS, advertise: 'http://127.0.0.1:1' })).toThrow(refused);
    expect(() => settings({ id: nodeId('3'), peers: PEERS })).toThrow(refused);
    expect(settings({ peers: PEERS, advertise: 'http://127.0.0.1:7600', name: 'one' }).name).toBe('one');
  });
});

it('an interrupted rejoin resumes at the address it saved, although --peers has the one from before a move', () => {
  const listen = { host: '10.1.0.1', port: 7600 };
  const join = { servers: ['http://10.1.0.2:7600'], part: 'voter' } as const;
  const first = resolveNodeSettings({ id: nodeId('1'), listen, join, insecure: true }, undefined, dataDir);

  expect(resolveNodeSettings({ listen, peers: PEERS }, first, dataDir).advertise).toBe('http://10.1.0.1:7600');
});

describe('the settings of a node', () => {
  const last = {
    id: nodeId('7'),
    name: 'seven',
    machine: 'echo',
    listen: { host: '127.0.0.1', port: 7607 },
    advertise: 'http://seven:7607',
    electionTimeoutMs: 1000,
    heartbeatMs: 50,
  };

  it('default to those of its last start', () => {
    expect(resolveNodeSettings({}, last, dataDir)).toMatchObject(last);
    expect(resolveNodeSettings({ electionTimeoutMs: 2000 }, last, dataDir)).toMatchObject({
      ...last,
      electionTimeoutMs: 2000,
      heartbeatMs: 200,
    });
    expect(resolveNodeSettings({ listen: { host: '127.0.0.1', port: 1 } }, last, dataDir).advertise).toBeUndefined();
    expect(resolveNodeSettings({ listen: last.listen }, last, dataDir).advertise).toBe(last.advertise);
  });

  it('need an id at the first start, and keep the state machine', () => {
    expect(() => resolveNodeSettings({}, undefined, dataDir)).toThrow(refused);
    expect(resolveNodeSettings({ id: nodeId('1'), listen: last.listen }, undefined, dataDir)).toMatchObject({
      machine: 'kv',
      heartbeatMs: 25,
    });
    expect(() => resolveNodeSettings({ machine: 'kv' }, last, dataDir)).toThrow(
      expect.objectContaining({ code: 'configuration' }),
    );
    expect(() => resolveNodeSettings({ heartbeatMs: 1000 }, last, dataDir)).toThrow(refused);
  });
});
