import { readFileSync } from 'node:fs';
import { cp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { suggestServerReplacement } from '../../../src/foreign/hashicorp/startup/advice.ts';
import { diagnoseHashicorpStartup } from '../../../src/foreign/hashicorp/startup/diagnose-startup.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { createServerFiles } from '../../../src/inspect/log/foreign/server-files.ts';
import { verifyForeignLog } from '../../../src/inspect/log/foreign/source.ts';
import type { VerifyOutcome } from '../../../src/inspect/log/log-source.ts';
import { tailLog } from '../../../src/inspect/log/tail-log.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { toSlashPath } from '../../../src/lib/sys/platform/files.ts';
import { collect, TempDir } from '../../inspect/temp-dir.ts';
import { SegmentWriter, segmentFile } from '../support/raft-wal.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');

it('finds the log of a server whose raft.db has lost its first page, as bbolt does', async () => {
  await using dir = await TempDir.make();
  const bytes = readFileSync(join(FIXTURES, 'raft-boltdb/consul.db')).fill(0, 0, 4096);
  await dir.write('raft/raft.db', bytes);
  const rows = await collect(dumpLog(await locateAnyLog(dir.path)));
  const indexes = rows.flatMap((row) => ('index' in row ? [Number(row.index)] : []));
  expect(indexes.length).toBeGreaterThanOrEqual(10);
  expect(indexes).toEqual(indexes.map((_, i) => i + 1));
});

describe('a log in raft/wal', () => {
  const entry = (index: number, term = 2) => ({ index, term, text: `{"key":"k${index}.${term}"}` });
  const first = new SegmentWriter(1, 0).batch(entry(1), entry(2)).batch(entry(3), entry(4)).file(0);
  /** A new leader has replaced 4. */
  const second = new SegmentWriter(4, 1).batch(entry(4, 3), entry(5, 3));

  async function entriesIn(dir: TempDir): Promise<readonly string[]> {
    const rows = await collect(dumpLog(await locateAnyLog(dir.path)));
    return rows.flatMap((row) =>
      'index' in row ? [`${row.overwritten === true ? 'x ' : ''}${row.index}.${row.term}`] : [],
    );
  }

  it('can have several files, and shows what a new leader has replaced', async () => {
    await using dir = await TempDir.make();
    await dir.write(`raft/wal/${segmentFile(1, 0)}`, first);
    await dir.write(`raft/wal/${segmentFile(4, 1)}`, second.file());
    expect(await entriesIn(dir)).toEqual(['1.2', '2.2', '3.2', 'x 4.2', '4.3', '5.3']);
  });

  it('does not have the files that wal-meta.db does not name', async () => {
    await using dir = await TempDir.make();
    const wal = 'raft/wal';
    for (const file of [segmentFile(1, 0), 'wal-meta.db'])
      await dir.write(`${wal}/${file}`, readFileSync(join(FIXTURES, 'vault/v2/raft/wal', file)));
    await dir.write(`${wal}/${segmentFile(4, 1)}`, second.file());
    expect((await entriesIn(dir)).at(-1)).toBe('46.3');
  });

  it('lacks entries if a file between others is gone', async () => {
    await using dir = await TempDir.make();
    await dir.write(`raft/wal/${segmentFile(1, 0)}`, first);
    await dir.write(`raft/wal/${segmentFile(9, 2)}`, new SegmentWriter(9, 2).batch(entry(9)).file(0));
    const reports = await collect(verifyForeignLog(await locateAnyLog(dir.path)));
    expect(reports.flatMap(({ problems }) => problems.map(({ problem, fatal }) => [problem, fatal]))).toEqual([
      ['index-gap', true],
    ]);
  });

  it('is followed while it is written, also if its newest file is replaced', async () => {
    await using dir = await TempDir.make();
    await dir.write(`wal/${segmentFile(1, 0)}`, first);
    const path = await dir.write(`wal/${segmentFile(4, 1)}`, second.file().subarray(0, 40));
    const events = tailLog(await locateAnyLog(dir.path), { pollMs: 5 });
    const next = async (count: number) => {
      const found: string[] = [];
      while (found.length < count) {
        const { value } = await events.next();
        if (value?.type !== 'item') throw new Error('the log has changed in another way');
        const { item } = value;
        found.push(item.type === 'entry' ? `${item.frame.index}.${item.frame.term}` : item.problem.kind);
      }
      return found;
    };
    expect(await next(4)).toEqual(['1.2', '2.2', '3.2', '4.2']);
    await dir.write(`wal/${segmentFile(4, 1)}`, second.file());
    expect(await next(2)).toEqual(['4.3', '5.3']);
    await rm(path);
    await dir.write(`wal/${segmentFile(3, 2)}`, new SegmentWriter(3, 2).batch(entry(3, 4)).file());
    expect(await next(1)).toEqual(['3.4']);
    await events.return(undefined);
  });
});

describe('whether a server would start', () => {
  /** The verdict on a copy of a fixture. */
  async function verdictOn(fixture: string, change: (dir: TempDir) => Promise<unknown> = async () => {}) {
    const dir = await TempDir.make();
    await cp(join(FIXTURES, fixture), dir.path, { recursive: true });
    await change(dir);
    const reports = createLogSource(await locateAnyLog(dir.path)).verify();
    let step = await reports.next();
    while (step.done !== true) step = await reports.next();
    await dir[Symbol.asyncDispose]();
    const { ok, failure, advice, states = [] }: VerifyOutcome = step.value;
    const text = advice.join('\n').replaceAll(dir.slashPath, 'DIR');
    return {
      ok,
      failure,
      text,
      states: states.map((state) => `${state.ok} ${toSlashPath(state.file).slice(dir.path.length + 1)}`),
    };
  }

  /** Changes some bytes of a file. */
  const damage = (name: string, at: number) => async (dir: TempDir) => {
    const bytes = readFileSync(join(dir.path, name));
    await dir.write(name, bytes.fill(0xff, at, at + 8));
  };

  const NEWEST = 'raft/snapshots/2-84-1798119129396';
  const ID = '14a8ddde-7658-b967-7b84-d88e3e179d41';

  it('is not claimed of a healthy one, and there is no advice', async () => {
    expect(await verdictOn('consul')).toEqual({
      ok: true,
      failure: undefined,
      text: '',
      states: [`true ${NEWEST}`],
    });
    expect(await verdictOn('vault/v1')).toEqual({
      ok: true,
      failure: undefined,
      text: '',
      states: ['true vault.db'],
    });
  });

  it('depends on the snapshots of Consul', async () => {
    const lost = await verdictOn(
      'consul',
      async (dir) => await rm(join(dir.path, 'raft/snapshots'), { recursive: true }),
    );
    expect(lost.failure).toBe('Consul would not start: it has no snapshot, but its log starts at entry 66.');
    const damaged = await verdictOn('consul', damage(`${NEWEST}/state.bin`, 3_000));
    expect(damaged).toMatchObject({
      ok: false,
      failure: 'Consul would not start: its state is at entry 40, but its log starts at entry 66.',
    });
    // The command does nothing if another server has gone on alone, and knows this one no more.
    expect(damaged.text).toContain(
      `  consul operator raft list-peers | grep -q ${ID} && consul operator raft remove-peer -id=${ID}\n`,
    );
    expect(damaged.text).toContain(' && mkdir DIR/damaged && mv DIR/raft DIR/damaged/\n');
    expect(damaged.text).not.toMatch(/nomad|vault/i);
  });

  it('is not doubted for an old snapshot', async () => {
    const older = 'raft/snapshots/2-40-1798119119572/state.bin';
    expect(await verdictOn('consul', damage(older, 3_000))).toMatchObject({ ok: true, text: '' });
  });

  it('is not denied for a snapshot without its description, if the log has all entries', async () => {
    const { ok, failure, text } = await verdictOn('consul', async (dir) => {
      await cp(join(FIXTURES, 'raft-boltdb/consul.db'), join(dir.path, 'raft/raft.db'));
      await rm(join(dir.path, 'raft/snapshots'), { recursive: true });
      await rm(join(dir.path, 'node-id'));
      await dir.write(`${NEWEST}/meta.json`, new Uint8Array());
    });
    expect([ok, failure]).toEqual([true, undefined]);
    expect(text).toContain('its meta.json is missing or damaged. The server starts from its log.');
  });

  it('depends on vault.db', async () => {
    const meta = async (dir: TempDir) => {
      await damage('vault.db', 24)(dir);
      await damage('vault.db', 4096 + 24)(dir);
    };
    const { failure, text } = await verdictOn('vault/v1', meta);
    expect(failure).toBe('Vault would not start, because its state is damaged.');
    expect(text).toContain(' && mkdir DIR/damaged && mv DIR/raft DIR/vault.db DIR/damaged/\n');
    expect(text).toMatch(/ {2}vault operator raft remove-peer "\$\{NODE_ID:\?/);
  });

  it('cannot be known without vault.db, which is not there in a copy of the log', async () => {
    const copied = await verdictOn('vault/v1', async (dir) => {
      await rename(join(dir.path, 'raft/raft.db'), join(dir.path, 'raft.db'));
      await rm(join(dir.path, 'vault.db'));
    });
    expect(copied).toMatchObject({ ok: true, failure: undefined });
    expect(copied.text).toMatch(/^Vault also needs vault.db/);
  });

  it.each(['no', 'an empty'])('is said of Vault with %s vault.db, which stays sealed', async (how) => {
    const { ok, failure, text } = await verdictOn('vault/v1', async (dir) => {
      if (how === 'no') await rm(join(dir.path, 'vault.db'));
      else await dir.write('vault.db', new Uint8Array());
    });
    expect(ok).toBe(false);
    expect(failure).toMatch(/^Vault also needs vault.db, which is missing or empty here/);
    const files = how === 'no' ? 'DIR/raft' : 'DIR/raft DIR/vault.db';
    expect(text).toContain(` && mkdir DIR/damaged && mv ${files} DIR/damaged/\n`);
  });

  it('is denied if raft.db is no database any more, and the damaged files get a new place each time', async () => {
    const { ok, failure, text } = await verdictOn('consul', async (dir) => {
      const bytes = readFileSync(join(dir.path, 'raft/raft.db'));
      await dir.write('raft/raft.db', bytes.fill(0, 0, 8192));
      await dir.write('damaged/raft/raft.db', bytes);
      await dir.write('damaged2/raft/raft.db', bytes);
    });
    expect({ ok, failure }).toEqual({
      ok: false,
      failure: 'Consul would not start, because its log is damaged.',
    });
    expect(text).toContain(' && mkdir DIR/damaged3 && mv DIR/raft DIR/damaged3/\n');
  });

  it.each(['no', 'an empty'])('is said of Consul and Nomad with %s raft.db', async (how) => {
    await using dir = await TempDir.make();
    await dir.write('server/raft/peers.info', new Uint8Array());
    if (how === 'an empty') {
      const file = await dir.write('server/raft/raft.db', new Uint8Array());
      await expect(locateAnyLog(file)).rejects.toMatchObject({ code: 'no-such-file' });
    }
    await expect(locateAnyLog(dir.path)).rejects.toMatchObject({
      message: `The server in ${dir.path} has no log.`,
      suggestions: [expect.stringContaining('start this one: they will replicate the data to it'), expect.any(String)],
    });
  });

  it('names the missing segments of a WAL, and a Nomad that writes no version', async () => {
    await using dir = await TempDir.make();
    await cp(join(FIXTURES, 'nomad-server'), dir.path, { recursive: true });
    for (const name of ['raft.db', 'version']) await rm(join(dir.path, 'server/raft', name));
    await dir.write('server/raft/wal/wal-meta.db', new Uint8Array());
    await expect(locateAnyLog(dir.path)).rejects.toMatchObject({
      suggestions: expect.arrayContaining(
        [/^The segments in raft\/wal are missing/, /nomad operator/].map((pattern) => expect.stringMatching(pattern)),
      ),
    });
  });

  it('is said of the only server of Consul without raft.db, which goes on with a backup of its newest snapshot', async () => {
    await using dir = await TempDir.make();
    await cp(join(FIXTURES, 'consul'), dir.path, { recursive: true });
    await dir.write('raft/peers.info', new Uint8Array());
    await rm(join(dir.path, 'raft/raft.db'));
    const moved = `${dir.slashPath}/damaged/${NEWEST}`;
    await expect(locateAnyLog(dir.path)).rejects.toMatchObject({
      code: 'no-such-file',
      suggestions: [
        expect.stringContaining('If the other servers are running, start this one'),
        expect.stringMatching(/^If it is the only one, do not start it yet, .* after entry 84 \(2026-.*Z\) are lost/),
        expect.stringContaining(
          ` && mkdir ${dir.slashPath}/damaged && mv ${dir.slashPath}/raft ${dir.slashPath}/damaged/ &&`,
        ),
        expect.stringContaining(`  (cd ${moved} && sha256sum `),
        expect.stringContaining('# Start Consul'),
        expect.stringContaining(` && consul snapshot restore ${moved}/state.snap `),
      ],
    });
  });

  describe('if the log of Vault ends before its state', () => {
    it('is denied for raft/wal, which accepts no gap', async () => {
      const segment = `raft/wal/${segmentFile(1, 0)}`;
      const { ok, failure, text } = await verdictOn('vault/v2', async (dir) => {
        await cp(join(FIXTURES, 'vault/v1/vault.db'), join(dir.path, 'vault.db'));
        await dir.write(segment, readFileSync(join(dir.path, segment)).subarray(0, 10_000));
      });
      expect(ok).toBe(false);
      expect(failure).toMatch(/^Vault may stay sealed or without a leader: its log ends at entry \d+, but its/);
      // With the others' help, or without it.
      expect(text).toContain(' && mkdir DIR/damaged && mv DIR/raft DIR/vault.db DIR/damaged/\n');
      expect(text).toContain(' && mkdir DIR/damaged && mv DIR/raft DIR/damaged/ && mkdir DIR/raft && chown ');
    });

    it('does not take it for the only server because the log ends before others joined', async () => {
      const position = { index: 1n, term: 1n };
      const metadata = { program: 'Vault', servers: [{ id: 'v1', address: '10.0.0.1:8201' }] } as const;
      const log = {
        location: await locateAnyLog(join(FIXTURES, 'vault/v1')),
        ok: true,
        hasAllFiles: true,
        metadata,
        committedThrough: 0n,
        first: position,
        last: position,
      };
      const { advice } = await diagnoseHashicorpStartup(
        { ...log, readMembers: async () => new Map(), readEntries: async () => {} },
        createServerFiles(join(FIXTURES, 'vault/v1/raft')),
        { raftDirectory: '.', damageConsequence: '', readLastIndex: async () => 1n },
      );
      expect(advice[0]).toMatch(/^If the other servers have a quorum/);
    });

    it('is not doubted for raft.db', async () => {
      const shorter = join(FIXTURES, 'raft-boltdb/vault-2.0.1/server-2.db');
      const verdict = await verdictOn('vault/v1', async (dir) => {
        await cp(shorter, join(dir.path, 'raft/raft.db'));
      });
      expect(verdict).toMatchObject({ ok: true, failure: undefined });
    });
  });

  it('does not cost the only server of Vault its data', () => {
    const names = {
      id: undefined,
      isOnlyServer: true,
      dataDirectory: 'DIR',
      existingFileNames: ['raft', 'vault.db'],
    };
    expect(
      suggestServerReplacement('Vault', { ...names, state: { path: 'vault.db', index: 40n }, lastIndex: 42n }),
    ).toEqual([
      'It is the only server, so recover from vault.db, unless a backup is newer. Any writes after entry 40 are lost, including its log from entry 41 to 42. With Vault stopped:',
      expect.stringMatching(
        /already run.* && flock .* < DIR.vault.db && mkdir DIR.damaged && mv DIR.raft DIR.damaged.$/,
      ),
      '  # Start Vault.',
      '  vault operator unseal   # Skip with auto-unseal',
    ]);
    expect(suggestServerReplacement('Vault', names)[1]).toContain('DIR/vault.db');
  });

  it('restores a backup of Vault with auto-unseal too', () => {
    const steps = suggestServerReplacement('Vault', { dataDirectory: 'DIR', existingFileNames: ['raft'] });
    expect(steps.join('\n')).toContain('|| vault operator init -recovery-shares=1 -recovery-threshold=1');
    const unsealSteps = steps.filter((step) => step.includes('operator unseal'));
    expect(unsealSteps).toEqual(Array(3).fill(expect.stringMatching(/Skip with auto-unseal$/)));
  });

  it('depends on whether its cluster still knows it, if Vault has lost its log', async () => {
    await using dir = await TempDir.make();
    await dir.write('vault.db', new Uint8Array());
    await expect(locateAnyLog(dir.path)).rejects.toMatchObject({
      message: `${dir.path} has vault.db, but no log.`,
      suggestions: expect.arrayContaining([expect.stringMatching(/^vault.db is empty, too.* sealed/)]),
    });
    const state = readFileSync(join(FIXTURES, 'vault/v1/vault.db'));
    await dir.write('vault.db', state);
    await expect(locateAnyLog(dir.path)).rejects.toMatchObject({
      suggestions: expect.arrayContaining([
        expect.stringContaining('start Vault'),
        expect.stringMatching(/^If the others have a leader .* cannot join/),
        expect.stringMatching(/^If none is intact, recover from vault.db/),
        // There is no `raft` directory to move aside.
        expect.stringMatching(/vault.db && mkdir \S+\/raft && .*peers.json$/),
      ]),
    });
    await dir.write('vault.db', state.fill(0, 2 * 4096, 12 * 4096));
    await expect(locateAnyLog(dir.path)).rejects.toMatchObject({
      suggestions: expect.arrayContaining([expect.stringMatching(/^vault.db is damaged, too/)]),
    });
  });

  it('is not judged by one file of several', async () => {
    await using dir = await TempDir.make();
    await dir.write('raft/wal/wal-meta.db', new Uint8Array(8192));
    const segment = new SegmentWriter(100, 7).batch({ index: 100, term: 2, text: '{}' }).file();
    const reports = createLogSource(
      await locateAnyLog(await dir.write(`raft/wal/${segmentFile(100, 7)}`, segment)),
    ).verify();
    let step = await reports.next();
    while (step.done !== true) step = await reports.next();
    expect(step.value).toMatchObject({ ok: true, advice: [] });
  });

  it('depends on the list of the segments', async () => {
    const CATALOG = 'raft/wal/wal-meta.db';
    const lost = await verdictOn('vault/v2', async (dir) => await rm(join(dir.path, CATALOG)));
    expect(lost.failure).toBe('Vault would not start, because wal-meta.db is missing.');
    const cut = await verdictOn('vault/v2', async (dir) => await dir.write(CATALOG, new Uint8Array(8192)));
    expect(cut.failure).toBe('Vault would not start, because wal-meta.db is damaged.');
  });
});
