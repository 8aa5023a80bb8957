import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { loadMemberNames } from '../../../src/cli/log/member-names.ts';
import { measureMsgpack } from '../../../src/foreign/containers/msgpack.ts';
import { RAFT_BOLTDB } from '../../../src/foreign/hashicorp/format.ts';
import { MemberHistory } from '../../../src/inspect/log/entry/members.ts';
import { inspectLog } from '../../../src/inspect/log/entry/output-rows.ts';
import type { LogLocation } from '../../../src/inspect/log/locate.ts';
import { loadServerNames } from '../../../src/inspect/log/names.ts';
import type { ForeignFormat } from '../../../src/inspect/model/log-format.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { SCAN_CHUNK_BYTES } from '../../../src/lib/limits.ts';
import { collect } from '../../inspect/temp-dir.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { unpackFixture } from '../support/fixtures.ts';

const VAULT = join(import.meta.dirname, '../fixtures/vault/v1');

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
  unpackFixture('hashicorp-members.tar.br', directory);
});

async function describeConfigurations(location: LogLocation): Promise<readonly string[]> {
  const members = new MemberHistory();
  await loadServerNames(location, members);
  const rows = await collect(inspectLog(location, { members, previewMax: 200 }));
  return rows.flatMap((row) => (row.type === 'entry' && row.kind === 'configuration' ? [row.preview] : []));
}

async function describeServer(name: string): Promise<readonly string[]> {
  return await describeConfigurations(await locateAnyLog(join(directory, name)));
}

function editGossipFile(name: string, edit: (text: string) => string): void {
  const path = join(directory, name, 'server/serf/snapshot');
  writeFileSync(path, edit(readFileSync(path, 'utf8')));
}

it("names Consul's servers by their IDs, even if they have had the same address", async () => {
  expect(await describeServer('consul-reused')).toEqual([
    '3 voters: consul-1, consul-2, consul-3',
    'add consul-4 as a learner',
    'promote consul-4',
    'remove consul-3',
    'add consul-new as a learner',
    'promote consul-new',
  ]);
});

it("names Nomad's servers from its gossip file", async () => {
  expect(await describeServer('nomad-removed')).toEqual([
    '3 voters: nomad-1.global, nomad-2.global, nomad-3.global',
    'add nomad-4.global as a learner',
    'promote nomad-4.global',
    'remove nomad-3.global',
  ]);
});

it('shows an address that two servers have had, even if the gossip file lacks one of them', async () => {
  editGossipFile('nomad-reused', (text) => text.replaceAll(/^.*nomad-3.*\n/gm, ''));
  expect((await describeServer('nomad-reused')).slice(2, 5)).toEqual([
    'promote nomad-4.global',
    'remove 127.0.0.3:4647',
    'add 127.0.0.3:4647 as a learner',
  ]);
});

it('shows the address if its host has had two names', async () => {
  editGossipFile('nomad-removed', (text) => `${text}alive: other.eu 127.0.0.3:5648\n`);
  expect((await describeServer('nomad-removed')).at(-1)).toBe('remove 127.0.0.3:4647');
});

it('shows the address if the gossip file is unreadable', async () => {
  const path = join(directory, 'nomad-removed/server/serf/snapshot');
  rmSync(path);
  mkdirSync(path);
  expect((await describeServer('nomad-removed')).at(-1)).toBe('remove 127.0.0.3:4647');
});

it('takes no name from an address, and claims no change, where missing entries may hide a server', async () => {
  const location = await locateAnyLog(join(directory, 'nomad-removed'));
  const format: ForeignFormat = {
    ...RAFT_BOLTDB,
    createReader: (visitor) =>
      RAFT_BOLTDB.createReader({ ...visitor, onEntry: (entry) => entry.index === 10n || visitor.onEntry(entry) }),
  };
  const previews = await describeConfigurations({ ...location, segments: [{ ...location.segments[0], format }] });
  expect(previews.slice(2)).toEqual([
    'promote 127.0.0.4:4647',
    '3 voters: 127.0.0.1:4647, 127.0.0.2:4647, 127.0.0.4:4647',
  ]);
});

/** Encodes short strings and small maps as MessagePack. */
function encodeMsgpack(value: string | object): readonly number[] {
  if (typeof value === 'string') return [0xa0 + value.length, ...Buffer.from(value)];
  const fields = Object.entries(value);
  return [0x80 + fields.length, ...fields.flat().flatMap(encodeMsgpack)];
}

it.each([
  ['a later registration renames a server', 0, { Node: 'new', Check: { CheckID: 'serfHealth', Node: 'new' } }, 'new'],
  ['a name that its check contradicts is ignored', 0, { Node: 'olt' }, 'old'],
  ['an empty name is ignored', 0, { Node: '', Check: { CheckID: 'serfHealth', Node: '' } }, 'old'],
  ['a value that mentions the check is ignored', 2, { Node: 'new', Check: {}, DirEnt: { Value: 'serfHealth' } }, 'old'],
  [
    'another check is ignored',
    0,
    { Node: 'new', Check: { CheckID: 'web', Node: 'new', Notes: 'like serfHealth' } },
    'old',
  ],
])('in Consul, %s', async (_, type, fields, name) => {
  const registration = { Datacenter: 'dc1', ID: 'a', Node: 'old', Check: { CheckID: 'serfHealth', Node: 'old' } };
  const commands = [
    [0, ...encodeMsgpack(registration)],
    [type, ...encodeMsgpack({ ...registration, ...fields })],
  ];
  const location = await locateAnyLog(join(directory, 'consul-reused'));
  const format: ForeignFormat = {
    ...RAFT_BOLTDB,
    createReader: (visitor) =>
      RAFT_BOLTDB.createReader({
        ...visitor,
        onEntry: (entry) => visitor.onEntry({ ...entry, command: Uint8Array.from(commands.shift() ?? []) }),
      }),
  };
  const members = new MemberHistory();
  await loadServerNames({ ...location, segments: [{ ...location.segments[0], format }] }, members);
  expect([...members.names]).toEqual([['a', name]]);
});

describe('after compaction', () => {
  beforeEach(() => unpackFixture('hashicorp-compacted.tar.br', directory));

  /** Edits the `state.bin` of the older snapshot, which alone has the removed server. */
  function editOlderSnapshot(edit: (state: Buffer) => Buffer): void {
    const snapshots = join(directory, 'consul-compacted/raft/snapshots');
    const path = join(snapshots, readdirSync(snapshots).sort()[0] ?? '', 'state.bin');
    writeFileSync(path, edit(readFileSync(path)));
  }

  function insertAfterHeader(state: Buffer, rows: Buffer): Buffer {
    const headerBytes = measureMsgpack(state);
    return Buffer.concat([state.subarray(0, headerBytes), rows, state.subarray(headerBytes)]);
  }

  it("names Consul's servers from both snapshots", async () => {
    expect(await describeServer('consul-compacted')).toEqual([
      '3 voters: consul-1, consul-2, consul-3; 1 learner: consul-4',
      'promote consul-4',
      'remove consul-3',
    ]);
  });

  it('finds the registrations after more than a chunk of virtual IPs', async () => {
    const row = Buffer.from([32, ...encodeMsgpack({ Service: 'a-service-with-a-long-name', IP: '240.0.0.1' })]);
    const rows = Buffer.alloc(Math.ceil(SCAN_CHUNK_BYTES / row.length) * row.length, row);
    editOlderSnapshot((state) => insertAfterHeader(state, rows));
    expect((await describeServer('consul-compacted')).at(-1)).toBe('remove consul-3');
  });

  it.each<[string, (state: Buffer) => Buffer]>([
    ['is empty', () => Buffer.alloc(0)],
    ['is zeroed', (state) => state.fill(0)],
    ['ends inside the registration', (state) => state.subarray(0, state.lastIndexOf('serfHealth'))],
    ['has it after a key', (state) => insertAfterHeader(state, Buffer.from([2, ...encodeMsgpack({ Key: 'a' })]))],
    [
      'has a damaged name',
      (state) => {
        state.write('consul-2', state.indexOf('consul-3', state.lastIndexOf('serfHealth')));
        return state;
      },
    ],
  ])('shows the address of a server if its snapshot %s', async (_, edit) => {
    editOlderSnapshot(edit);
    expect((await describeServer('consul-compacted')).at(-1)).toBe('remove 127.0.0.3:8300');
  });

  it('prefers the name in the newer snapshot', async () => {
    editOlderSnapshot((state) => Buffer.from(state.toString('latin1').replaceAll('consul-1', 'former-1'), 'latin1'));
    expect((await describeServer('consul-compacted'))[0]).toContain('consul-1, consul-2, consul-3');
  });

  it("shows the addresses of Nomad's servers, whose snapshots have no names", async () => {
    expect((await describeServer('nomad-compacted')).at(-1)).toBe('promote 127.0.0.4:4647');
  });
});

it('makes no pass over the log for the names in other files, or after an abort', async () => {
  // Names also come from ./raft-data, which the README's first line creates in the checkout.
  const checkout = process.cwd();
  process.chdir(directory);
  onTestFinished(() => process.chdir(checkout));
  const location = await locateAnyLog(join(directory, 'consul-reused'));
  const members = await loadMemberNames(location, undefined);
  await loadServerNames(location, members, AbortSignal.abort());
  expect(members.names.size).toBe(0);
});

it("shows the changes of Vault's servers by their IDs", async () => {
  expect(await describeConfigurations(await locateAnyLog(VAULT))).toEqual(['1 voter: v1', 'add v2 as a learner']);
});
