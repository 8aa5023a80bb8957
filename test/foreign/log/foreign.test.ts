import { readFileSync } from 'node:fs';
import { cp, open, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { Selection, type SelectionRequest } from '../../../src/inspect/log/entry/selection.ts';
import { ForeignIndexer } from '../../../src/inspect/log/foreign/indexer.ts';
import { verifyForeignLog } from '../../../src/inspect/log/foreign/source.ts';
import { readRowContents } from '../../../src/inspect/log/index/row-content.ts';
import { tailLog } from '../../../src/inspect/log/tail-log.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { diffLogs } from '../../../src/inspect/tools/report/diff.ts';
import { chooseRecoverySource, examineLog } from '../../../src/inspect/tools/report/recovery-source.ts';
import { computeLogStats } from '../../../src/inspect/tools/report/stats.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { collect, TempDir } from '../../inspect/temp-dir.ts';
import { WalWriter } from '../support/etcd-wal.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');
const WAL = '0000000000000000-0000000000000000.wal';

/** `INDEX TEXT` for each entry that is selected. Overwritten ones have an x before. */
async function entriesIn(log: string, request: SelectionRequest = {}): Promise<readonly string[]> {
  const rows = await collect(
    dumpLog(await locateAnyLog(join(FIXTURES, log)), { selection: await Selection.create(request) }),
  );
  return rows.flatMap((row) =>
    'index' in row ? [`${row.overwritten === true ? 'x ' : ''}${row.index} ${row.text}`] : [],
  );
}

it.for(['consul', 'nomad-server'])('reads every row of %s, whose pages are not in index order', async (fixture) => {
  const indexer = new ForeignIndexer(await locateAnyLog(join(FIXTURES, fixture)));
  await indexer.update();
  const rows = Array.from({ length: indexer.rows.rowCount }, (_, row) => indexer.rows.getRow(row));
  expect(rows.some((row, i) => row.offset < (rows[i - 1]?.offset ?? 0))).toBe(true);

  const contents = await readRowContents(rows, new SecretMasker(true));

  expect(contents.map(({ type }) => type)).toEqual(rows.map(() => 'entry'));
});

describe('the log of a deposed leader of etcd', () => {
  it('shows what the next leader has replaced', async () => {
    expect((await entriesIn('etcd/deposed')).slice(10, 20)).toEqual([
      '11 put "k/3" = "before"',
      'x 12 put "lost/3" = "never"',
      'x 13 put "lost/4" = "never"',
      'x 14 put "lost/1" = "never"',
      'x 15 put "lost/2" = "never"',
      'x 16 put "lost/5" = "never"',
      '12 ',
      expect.stringMatching(/^13 describe member/),
      expect.stringMatching(/^14 describe member/),
      '15 put "k/1" = "after"',
    ]);
  });

  it('selects by index among all of them', async () => {
    expect(await entriesIn('etcd/deposed', { from: 15n, to: 15n })).toEqual([
      'x 15 put "lost/2" = "never"',
      '15 put "k/1" = "after"',
    ]);
  });

  it('agrees with the log of another member', async () => {
    const names = ['etcd/deposed', 'etcd/other'];
    const locations = await Promise.all(names.map((name) => locateAnyLog(join(FIXTURES, name))));
    const comparison = diffLogs(locations.map((location) => ({ name: location.path, location, writerStatus: 'none' })));
    const { value } = await comparison.next();
    expect(value).toMatchObject({ type: 'summary', agreeThrough: '20', divergeAt: null, conflicts: 0 });
  });

  it('shows them in the inspector too', async () => {
    const indexer = new ForeignIndexer(await locateAnyLog(join(FIXTURES, 'etcd/deposed')));
    await indexer.update();
    const rows = Array.from({ length: indexer.rows.rowCount }, (_, row) => indexer.rows.getRow(row));
    const overwritten = rows.filter((row) => row.type === 'entry' && row.isOverwritten === true);
    expect(
      (await readRowContents(overwritten, new SecretMasker(true))).map(
        (content) => 'preview' in content && content.preview,
      ),
    ).toEqual(['3', '4', '1', '2', '5'].map((key) => `put "lost/${key}" = "never"`));
    expect(await indexer.update()).toBe(false);
  });
});

/** Compares logs among the fixtures. */
async function compare(...paths: readonly string[]) {
  const logs = await Promise.all(
    paths.map(
      async (path) =>
        await examineLog({
          name: path,
          location: await locateAnyLog(resolve(FIXTURES, path)),
          writerStatus: 'none',
        }),
    ),
  );
  const comparison = diffLogs(logs);
  let step = await comparison.next();
  while (step.done !== true) step = await comparison.next();
  return { summary: step.value, ...(await chooseRecoverySource(logs, step.value)) };
}

describe('a comparison of the logs of other systems', () => {
  it('finds that healthy servers agree, although each has written the first configuration itself', async () => {
    const consul = await compare('raft-boltdb/consul-1.7.3/server-1.db', 'raft-boltdb/consul-1.7.3/server-2.db');
    expect(consul.summary).toMatchObject({ agreeThrough: '22', divergeAt: null, conflicts: 0 });
    const vault = await compare('raft-boltdb/vault-2.0.1/server-1.db', 'raft-boltdb/vault-2.0.1/server-2.db');
    expect(vault.summary).toMatchObject({
      conflicts: 0,
      newest: ['raft-boltdb/vault-2.0.1/server-1.db'],
      logs: [{}, { standing: 'behind', agreesThrough: '44', deposed: null }],
    });
  });

  it('names the entries of a deposed leader, and with which member to continue', async () => {
    const { summary, best } = await compare('etcd/overwritten/m3', 'etcd/overwritten/m1');
    const deposed = { from: '66', to: '68', terms: ['5'], isReplaced: true };
    expect(summary).toMatchObject({
      newest: ['etcd/overwritten/m1'],
      logs: [{ standing: 'diverged', agreesThrough: '65', deposed }, { standing: 'newest' }],
    });
    expect(best?.log).toBe('etcd/overwritten/m1');
    expect(best?.command).toMatch(/\/etcd\/overwritten\/m1'? --force-new-cluster/);
    expect(best?.command).toMatch(/\n# Then add the other members one at a time.*$/);
  });

  it('proposes no member whose state is damaged, although its log is whole', async () => {
    await using dir = await TempDir.make();
    const members = ['no-state', 'damaged', 'whole'].map((name) => join(dir.path, name));
    for (const member of members) await cp(join(FIXTURES, 'etcd/kubernetes'), member, { recursive: true });
    const [noState = '', damaged = '', whole = ''] = members;
    await rm(join(noState, 'member/snap/db'));
    await dir.write('damaged/member/snap/db', new Uint8Array(40_960));
    const { best, damagedServers } = await compare(noState, damaged, whole);
    expect([best?.log, damagedServers]).toEqual([whole, [noState, damaged]]);
    expect(await compare(noState, damaged)).toMatchObject({
      best: undefined,
      damagedServers: [noState, damaged],
    });
  });

  it('proposes a whole state beside a damaged log, if no whole member has as much', async () => {
    // The state of one has entry 80, the log of the other ends with 61.
    const { best, damagedServers } = await compare('etcd/kubernetes', 'etcd/end-lost');
    expect(best).toMatchObject({ log: 'etcd/end-lost', isRestore: true });
    expect(best?.command).toMatch(/^etcdutl snapshot restore .*end-lost'?\/member\/snap\/db --skip-hash-check/m);
    expect(damagedServers).toEqual(['etcd/end-lost']);
  });
});

describe('a condition about a key', () => {
  it('finds the transactions that change it, whatever else they change', async () => {
    expect(await entriesIn('etcd/member-1', { where: 'key == "config/item-2"' })).toEqual([
      '10 put "config/item-2" = "value 2 of the first round"',
      expect.stringMatching(/^55 put "config\/item-1" = "changed"; delete "config\/item-2", if the value of .*/),
    ]);
  });

  it('finds a delete of many keys that has this one', async () => {
    expect(await entriesIn('etcd/member-1', { where: 'key == "config/item-31" && op != "put"' })).toEqual([
      expect.stringMatching(/^\d+ delete all keys/),
    ]);
    expect(await entriesIn('etcd/member-1', { where: 'key == "other" && op != "put"' })).toEqual([]);
  });

  it('knows the commands of applications on hashicorp/raft', async () => {
    const found = await entriesIn('raft-boltdb/server-1.db', { where: 'op == "set" && key == "service/16"' });
    expect(found.map((line) => line.split(' ')[0])).toEqual(['69', '86', '105', '123']);
  });
});

it('a log of etcd is followed while it is written', async () => {
  await using dir = await TempDir.make();
  const whole = readFileSync(join(FIXTURES, 'etcd/deposed/wal', WAL));
  const path = await dir.write(`wal/${WAL}`, new Uint8Array(whole.length));
  await using file = await open(path, 'r+');
  /** The records up to here hold 11 entries, and with the next piece 16. */
  await file.write(whole, 0, 1544, 0);
  const stop = new AbortController();
  const events = tailLog(await locateAnyLog(dir.path), { signal: stop.signal, pollMs: 5 });
  const next = async (count: number) => {
    const indexes: string[] = [];
    while (indexes.length < count) {
      const { value } = await events.next();
      const { item } = requirePresent(value?.type === 'item' ? value : undefined, 'an item');
      indexes.push(item.type === 'entry' ? String(item.frame.index) : item.problem.kind);
    }
    return indexes;
  };
  expect(await next(11)).toEqual(['1', '2', '3', '4', '5', '6', '7', '8', '9', '10', '11']);
  // In two writes, which cut a record.
  await file.write(whole, 1544, 300, 1544);
  await file.write(whole, 1844, whole.length - 1844, 1844);
  expect(await next(7)).toEqual(['12', '13', '14', '15', '16', '12', '13']);
  stop.abort();
  await events.return(undefined);
});

it('the advice for a damaged member of etcd has its name, its id and its address', async () => {
  await using dir = await TempDir.make();
  const bytes = readFileSync(join(FIXTURES, 'etcd/member-1/wal', WAL));
  // In the last record.
  bytes[bytes.findLastIndex((byte) => byte !== 0) - 8] = 0xff;
  const location = await locateAnyLog(await dir.write(WAL, bytes));
  const reports = createLogSource(location).verify();
  let step = await reports.next();
  while (step.done !== true) step = await reports.next();
  expect(step.value.ok).toBe(false);
  expect(step.value.advice.join()).toContain(' member remove da0ef6646afe14b8');
  expect(step.value.advice.join()).toContain(' member add n1 --peer-urls=http://127.0.0.1:18311');
});

/** The names of the files of a log whose first ones etcd has deleted. */
const FILES = ['0000000000000003-0000000000000064.wal', '0000000000000004-0000000000000067.wal'] as const;

describe('a log of etcd in several files', () => {
  /** Entries 100 to 102, and 103 to 105. A snapshot has the state after 103. */
  async function make(damage?: (first: Uint8Array) => void) {
    const dir = await TempDir.make();
    const writer = new WalWriter().begin().put(100, 2).put(101, 2).put(102, 2);
    const first = writer.file(0);
    damage?.(first);
    await dir.write(`wal/${FILES[0]}`, first);
    writer.begin().state(2, 103).put(103, 2).put(104, 3).put(105, 3);
    await dir.write(`wal/${FILES[1]}`, writer.file());
    await dir.write('snap/0000000000000002-0000000000000067.snap', new Uint8Array(8));
    return dir;
  }

  async function problemsIn(dir: TempDir) {
    const location = await locateAnyLog(dir.path);
    const reports = await collect(verifyForeignLog(location));
    return reports.map(({ entries, problems }) => [
      entries,
      ...problems.filter(({ problem }) => problem !== 'zero-tail').map(({ problem, fatal }) => `${problem} ${fatal}`),
    ]);
  }

  it('is one log', async () => {
    await using dir = await make();
    expect(await problemsIn(dir)).toEqual([[3], [3]]);
    const rows = await collect(dumpLog(await locateAnyLog(dir.path)));
    expect(rows.flatMap((row) => ('index' in row ? row.index : []))).toEqual([
      '100',
      '101',
      '102',
      '103',
      '104',
      '105',
    ]);
  });

  it('does not start on damage, also before its snapshot', async () => {
    await using dir = await make((first) => {
      first[first.length - 20] = 0;
    });
    expect(await problemsIn(dir)).toEqual([[2, 'checksum-mismatch true'], [3]]);
  });

  it('is followed into the next file', async () => {
    await using dir = await make();
    const second = join(dir.path, 'wal', FILES[1]);
    const bytes = readFileSync(second);
    await rm(second);
    const events = tailLog(await locateAnyLog(dir.path), { pollMs: 5 });
    const next = async () => {
      const { value } = await events.next();
      return value?.type === 'item' && value.item.type === 'entry' ? value.item.frame.index : undefined;
    };
    expect([await next(), await next(), await next()]).toEqual([100n, 101n, 102n]);
    await dir.write(`wal/${FILES[1]}`, bytes);
    expect([await next(), await next(), await next()]).toEqual([103n, 104n, 105n]);
    await events.return(undefined);
  });
});

it('a range of indexes has the entries that are in force, also after damage', async () => {
  await using dir = await TempDir.make();
  const writer = new WalWriter().begin().put(1, 1).put(2, 1).put(3, 1);
  const damagedAt = writer.bytes;
  const bytes = writer.state(2, 1).put(2, 2).put(3, 2).file();
  bytes[damagedAt + 16] = 0xff;
  const location = await locateAnyLog(await dir.write('log.wal', bytes));
  const selection = await Selection.create({ from: 2n, to: 2n });
  const rows = await collect(dumpLog(location, { selection }));
  expect(rows.map((row) => ('index' in row ? `${row.index}.${row.term}` : row.problem))).toEqual(['2.1', '2.2']);
});

it('the keys of Kubernetes are counted by their kind of resource, unless another prefix is asked for', async () => {
  const location = await locateAnyLog(join(FIXTURES, 'etcd/kubernetes'));
  const namesOf = async (options: Parameters<typeof computeLogStats>[1]) =>
    (await computeLogStats(location, options)).prefixes.map(({ name }) => name);

  expect(await namesOf({})).toEqual(
    expect.arrayContaining(['/registry/leases/', '/registry/example.com/widgets/', 'config/']),
  );
  expect(await namesOf({ depth: 2 })).toContain('/registry/');
});
