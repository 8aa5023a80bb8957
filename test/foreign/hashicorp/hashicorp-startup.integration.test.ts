// Each verdict is what Nomad 1.11.3 or Vault 2.0.1 did with the same change to its files.

import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { RAFT_BOLTDB } from '../../../src/foreign/hashicorp/format.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { requireProgram } from '../../support/programs.ts';
import { readForeign } from '../support/read-foreign.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');
const RAFT_DB = 'server/raft/raft.db';
const PEERS_JSON = 'server/raft/peers.json';
const NODE_ID = 'server/node-id';
const ID = '6a6112f5-639e-1815-2da8-cbbdd623b05b';
const PAGE_BYTES = 4096;
const FREE_LIST_OFFSET = 14 * PAGE_BYTES;
const HEALTHY_LOG = readFileSync(join(FIXTURES, 'nomad-server', RAFT_DB));

type Change = (directory: string) => void;

const write =
  (name: string, content: string | Uint8Array): Change =>
  (directory) =>
    writeFileSync(join(directory, name), content);

const patch =
  (name: string, offset: number, bytes: ArrayLike<number>): Change =>
  (directory) => {
    const content = readFileSync(join(directory, name));
    content.set(bytes, offset);
    writeFileSync(join(directory, name), content);
  };

/** Sets a byte in a command of Nomad's log, whose snapshot ends at entry 28. */
function patchCommand(index: number, position: number, byte: number): Change {
  const { offset = 0, command = [] } = readForeign(RAFT_BOLTDB, HEALTHY_LOG).entries[index - 1] ?? {};
  return patch(RAFT_DB, HEALTHY_LOG.indexOf(Buffer.from(command), offset) + position, [byte]);
}

async function copyFixture(fixture: string, change: Change): Promise<TempDir> {
  const dir = await TempDir.make();
  await cp(join(FIXTURES, fixture), dir.path, { recursive: true });
  change(dir.path);
  return dir;
}

async function verify({ path }: TempDir) {
  const reports = createLogSource(await locateAnyLog(path)).verify();
  let step = await reports.next();
  while (step.done !== true) step = await reports.next();
  return step.value;
}

async function verifyChanged(fixture: string, change: Change = () => {}) {
  await using dir = await copyFixture(fixture, change);
  return await verify(dir);
}

function paste(line: string | undefined, env: Readonly<Record<string, string>> = {}): void {
  spawnSync('sh', ['-c', line ?? ''], { env: { PATH: process.env.PATH, ...env } });
}

// The printed repairs are for Linux servers.
beforeEach((context) => void requireProgram('flock', context));

describe('Nomad', () => {
  it.each<[string, Change]>([
    ['its own files', () => {}],
    ['a broken command that its snapshot covers', patchCommand(15, 1, 0xc1)],
    ['an unknown type that may be ignored', patchCommand(33, 0, 0xf8)],
    ['an empty free list', patch(RAFT_DB, FREE_LIST_OFFSET + 10, [0, 0])],
  ])('would start with %s', async (_, change) => {
    expect(await verifyChanged('nomad-server', change)).toMatchObject({
      ok: true,
      verdict: 'Nomad would start and serve.',
      notChecked: expect.arrayContaining(['its configuration']),
      advice: [],
    });
  });

  it.each<[string, Change, string]>([
    ['a zeroed free list', patch(RAFT_DB, FREE_LIST_OFFSET, new Uint8Array(PAGE_BYTES)), 'list of free pages'],
    ['a free list without its page ID', patch(RAFT_DB, FREE_LIST_OFFSET, [0]), 'list of free pages'],
    ['a used page on the free list', patch(RAFT_DB, FREE_LIST_OFFSET + 16, [12]), 'list of free pages'],
    ['a broken command', patchCommand(33, 1, 0xc1), 'entry 33, which cannot be decoded'],
    ['an impossible type', patchCommand(33, 0, 120), 'entry 33, which has an invalid type'],
  ])('would panic with %s, and the advice says what is lost', async (_, change, reason) => {
    const { ok, failure, verdict, advice } = await verifyChanged('nomad-server', change);
    expect({ ok, failure, verdict }).toEqual({ ok: false, failure: expect.stringContaining(reason) });
    expect(advice.join('\n')).toContain('(2026-12-26T12:09:22.057Z) are lost, including its log from entry 29 to 38');
  });

  it.each<[string, Change, string]>([
    ['a peers.json that is not JSON', write(PEERS_JSON, '[{"id": "x", address}]'), 'not a valid list'],
    ['a peers.json without a voter', write(PEERS_JSON, '[]'), 'not a valid list'],
    ['a peers.json of addresses', write(PEERS_JSON, '["127.0.0.1:4647"]'), 'not a valid list'],
    ['a peers.json of placeholders', write(PEERS_JSON, '[{"id":"ID","address":"HOST:PORT"}]'), 'lacks its ID'],
    ['an empty node-id', write(NODE_ID, ''), 'does not hold a UUID'],
    ['no node-id', (directory) => rmSync(join(directory, NODE_ID)), 'node-id is missing'],
    ['another ID', write(NODE_ID, ID.replace('6a', '7b')), 'outside its cluster'],
    ['an empty keyring', write('server/serf.keyring', ''), 'gossip keys'],
    ['a keyring of objects', write('server/serf.keyring', '[{"toString":1}]'), 'gossip keys'],
    ['a short gossip key', write('server/serf.keyring', '["c2hvcnQ="]'), 'gossip keys'],
  ])('would not work with %s, and the pasted advice helps', async (_, change, reason) => {
    await using dir = await copyFixture('nomad-server', change);
    const { advice, ...outcome } = await verify(dir);
    expect(outcome).toMatchObject({ ok: false, failure: expect.stringContaining(reason), isDataUsable: true });
    paste(advice.at(-1));
    expect(await verify(dir)).toMatchObject({ ok: true });
  });

  it.each([
    [15, /^Nomad would start, .* would not catch up\.$/, /^No data is lost/],
    [33, /^Nomad may fail to start/, /^Its files list no other server/],
  ])('is judged by its snapshot if entry %i cannot be decoded', async (index, failure, advice) => {
    const { offset = 0 } = readForeign(RAFT_BOLTDB, HEALTHY_LOG).entries[index - 1] ?? {};
    const outcome = await verifyChanged('nomad-server', patch(RAFT_DB, offset, [0xc1]));
    expect(outcome).toMatchObject({ ok: false, failure: expect.stringMatching(failure) });
    expect(outcome.advice[0]).toMatch(advice);
  });

  it('is told to save a backup if its snapshot is cut, and keeps its files while it runs', async () => {
    await using dir = await copyFixture('nomad-server', patchCommand(33, 0, 120));
    const [snapshot] = readdirSync(join(dir.path, 'server/raft/snapshots'));
    write(`server/raft/snapshots/${snapshot}/state.bin`, 'cut')(dir.path);
    const { advice } = await verify(dir);
    expect(advice[0]).toMatch(/^If Nomad is still running here, do not stop it/);
    const move = advice.find((line) => line.includes(' mv ')) ?? '';
    const BACKUP = join(dir.path, NODE_ID);
    spawnSync('flock', [join(dir.path, RAFT_DB), 'sh', '-c', move], { env: { PATH: process.env.PATH, BACKUP } });
    expect(existsSync(join(dir.path, RAFT_DB))).toBe(true);
    paste(move, { BACKUP });
    expect(readdirSync(join(dir.path, 'server/damaged')).sort()).toEqual(['backup.snap', 'raft']);
    expect(advice.at(-1)).toContain(`restore ${dir.path}/server/damaged/backup.snap`);
  });

  it('keeps its files while it runs with a deleted raft.db', async () => {
    await using dir = await copyFixture('nomad-server', () => {});
    const descriptor = openSync(join(dir.path, RAFT_DB), 'r');
    rmSync(join(dir.path, RAFT_DB));
    const { suggestions } = await verify(dir).catch((error) => error);
    expect(suggestions[0]).toContain('lists no other server');
    const move = `${suggestions[2]} true`;
    paste(move);
    closeSync(descriptor);
    expect(existsSync(join(dir.path, 'server/raft'))).toBe(true);
    paste(move);
    expect(existsSync(join(dir.path, 'server/raft'))).toBe(false);
  });

  it('gets the advice for an only server first if its files list no other', async () => {
    const { advice } = await verifyChanged('nomad-server', write(RAFT_DB, HEALTHY_LOG.subarray(0, 8 * PAGE_BYTES)));
    expect(advice[0]).toMatch(/^Its files list no other server.* from its last snapshot/);
    expect(advice).toContainEqual(
      expect.stringMatching(/^Continue only if that worked.* only server would restart empty\.$/),
    );
  });

  it('gets a note if its log ends before its snapshot', async () => {
    const { ok, advice } = await verifyChanged('nomad-server', (directory) => {
      const snapshots = join(directory, 'server/raft/snapshots');
      renameSync(join(snapshots, '2-28-1798286962057'), join(snapshots, '2-54-1798286962057'));
      const meta = 'server/raft/snapshots/2-54-1798286962057/meta.json';
      write(meta, readFileSync(join(directory, meta), 'utf8').replace(/"Index":\s*28/, '"Index":54'))(directory);
    });
    expect([ok, advice]).toEqual([true, [expect.stringContaining('writes after entry 54 may be missing')]]);
  });

  it('has no log as a client', async () => {
    await using dir = await TempDir.make();
    await dir.write('client/state.db', new Uint8Array());
    const message = expect.stringContaining('Nomad client');
    await expect(verify(dir)).rejects.toMatchObject({ code: 'no-such-file', message });
  });

  it('may know a type that is new, which is not damage', async () => {
    const { ok, notChecked } = await verifyChanged('nomad-server', patchCommand(33, 0, 80));
    expect([ok, notChecked?.at(-1)]).toEqual([true, 'whether its version knows message type 80 (entry 33)']);
  });

  it('gets a warning about a pending peers.json', async () => {
    const { ok, advice } = await verifyChanged('nomad-server', write(PEERS_JSON, `[{"ID":"${ID}","Address":"a:1"}]`));
    expect([ok, advice[0]]).toEqual([true, expect.stringContaining(`sets the servers to ${ID} at a:1.`)]);
  });
});

describe('raft.db', () => {
  it('that is cut short has one problem', () => {
    const { problems } = readForeign(RAFT_BOLTDB, HEALTHY_LOG.subarray(0, 8 * PAGE_BYTES));
    expect(problems.map(({ detail }) => detail)).toEqual(['the file is truncated: its pages need 65536 bytes']);
  });

  it('of a running server may reuse the page of its free list during the read', () => {
    const stale = Buffer.from(HEALTHY_LOG).fill(0, FREE_LIST_OFFSET, FREE_LIST_OFFSET + PAGE_BYTES);
    const later = readFileSync(join(FIXTURES, 'raft-boltdb/consul.db'));
    const problems: unknown[] = [];
    const reader = RAFT_BOLTDB.createReader({ onEntry: () => {}, onProblem: (problem) => problems.push(problem) });
    const steps = reader.read({ name: 'raft.db', fileBytes: stale.length, isLast: true });
    let file = stale;
    for (let step = steps.next(); step.done !== true;) {
      const { position, length } = step.value;
      step = steps.next(file.subarray(position, position + length));
      if (position === FREE_LIST_OFFSET) file = later;
    }
    expect([file === later, problems]).toEqual([true, []]);
  });
});

describe('Consul', () => {
  it('has the servers of its snapshot if its log has no configuration', async () => {
    const { summary, verdict } = await verifyChanged('consul');
    expect(summary?.metadata.servers?.map(({ address }) => address)).toContain('127.0.0.1:26531');
    expect(verdict).toBe('Consul would start and serve once a majority of its cluster is running.');
  });

  it('gets a peers.json only on the server that it names, after a copy of the log', async () => {
    await using dir = await copyFixture('consul', write('raft/raft.db', HEALTHY_LOG.subarray(0, 8 * PAGE_BYTES)));
    const commands = (await verify(dir)).advice.filter((line) => line.includes('peers.json'));
    for (const command of commands) paste(command);
    expect(existsSync(join(dir.path, 'raft/peers.json'))).toBe(false);
    const survivorId = /-qx (\S+)/.exec(commands[0] ?? '')?.[1] ?? '';
    write('node-id', survivorId)(dir.path);
    // A running server holds this lock.
    for (const command of commands) spawnSync('flock', [join(dir.path, 'raft/raft.db'), 'sh', '-c', command]);
    expect(existsSync(join(dir.path, 'raft/peers.json'))).toBe(false);
    for (const command of commands) paste(command);
    expect(JSON.parse(readFileSync(join(dir.path, 'raft/peers.json'), 'utf8'))).toMatchObject([{ id: survivorId }]);
    expect(readdirSync(dir.path)).toContain('before-recovery');
    expect(spawnSync('sh', ['-c', commands[0] ?? '']).stdout.toString()).toContain('have already run');
  });
});

describe('Vault', () => {
  const SEGMENT = 'raft/wal/00000000000000000001-0000000000000000.wal';

  it('cannot read the deleted entries that stay in a file of raft/wal', async () => {
    const { failure } = await verifyChanged('vault-old-state');
    expect(failure).toBe('Vault would not start: its state is at entry 39, but its log starts at entry 90.');
  });

  it('is not harmed by damage in those entries', async () => {
    await using dir = await copyFixture('vault-old-state', patch(SEGMENT, 9_000, [1, 2, 3, 4]));
    const { value: report } = await createLogSource(await locateAnyLog(dir.path))
      .verify()
      .next();
    expect(report).toMatchObject({ ok: true, problems: [{ problem: 'checksum-mismatch', fatal: false }, {}] });
  });

  it('is not initialized without its keyring', async () => {
    const database = readFileSync(join(FIXTURES, 'vault/v1/vault.db')).toString('latin1');
    const renamed = Buffer.from(database.replaceAll('core/keyring', 'core/keyrinh'), 'latin1');
    const { ok, states } = await verifyChanged('vault/v1', write('vault.db', renamed));
    expect([ok, states?.[0]?.problems]).toEqual([false, ['it lacks the key core/keyring']]);
  });

  it('serves only if it can be unsealed and has the ID of a member', async () => {
    const { verdict, notChecked } = await verifyChanged('vault/v1');
    expect(verdict).toMatch(
      /^Vault would start, and serve if unsealing succeeds .* node_id in its configuration is \S+ or /,
    );
    expect(notChecked).toContain('the encrypted keyring and values');
  });

  it('needs only a start if the only server has lost raft.db', async () => {
    const change: Change = (directory) => rmSync(join(directory, 'raft'), { recursive: true });
    await using dir = await copyFixture('vault-old-state', change);
    await dir.write('raft/raft.db', new Uint8Array());
    await expect(verify(dir)).rejects.toMatchObject({ suggestions: [expect.stringContaining('creates a new log')] });
  });

  it('refuses to unseal after its removal', async () => {
    const { failure, advice } = await verifyChanged('vault-removed');
    expect(failure).toBe('Vault would refuse to unseal: this server was removed from its cluster.');
    expect(advice.join('\n')).toContain('vault operator raft join');
  });

  it('keeps its files if the advice is pasted without the name of a backup', async () => {
    await using dir = await copyFixture('vault/v1', write('vault.db', ''));
    const command = (await verify(dir)).advice.find((line) => line.includes('BACKUP:?'));
    paste(command);
    expect(readdirSync(dir.path).sort()).toEqual(['raft', 'vault.db']);
    paste(command, { BACKUP: join(FIXTURES, 'backups/vault.snap') });
    expect(readdirSync(dir.path)).toEqual(['damaged']);
  });
});
