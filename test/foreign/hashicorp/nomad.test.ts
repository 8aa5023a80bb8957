import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { readStateFileKeys } from '../../../src/foreign/open/state-file.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { dumpLog, inspectLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { Selection } from '../../../src/inspect/log/entry/selection.ts';
import type { ForeignKeyChange } from '../../../src/inspect/log/foreign/key-history.ts';
import type { LogLocation } from '../../../src/inspect/log/locate.ts';
import { readKeyState } from '../../../src/inspect/log/replay/log-replay.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { bisectLog, compileBisectCondition } from '../../../src/inspect/tools/history/bisect.ts';
import { readKeyHistory } from '../../../src/inspect/tools/history/blame.ts';
import { computeLogStats } from '../../../src/inspect/tools/report/stats.ts';
import { collect, TempDir } from '../../inspect/temp-dir.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');
const SNAPSHOT = 'raft/snapshots/2-93-1798287721494';

const unpack = (name: string) => gunzipSync(readFileSync(join(FIXTURES, 'nomad', name)));

/** `full` has entries 1 to 93. `compacted` has 64 to 94, and a snapshot at 93. */
async function openLog(name: 'full' | 'compacted') {
  const dir = await TempDir.make();
  await dir.write('raft/raft.db', unpack(`${name}.db.gz`));
  if (name === 'compacted') {
    await dir.write(`${SNAPSHOT}/state.bin`, unpack('snapshot-state.bin.gz'));
    await dir.write(`${SNAPSHOT}/meta.json`, readFileSync(join(FIXTURES, 'nomad/snapshot-meta.json')));
  }
  return Object.assign(dir, { location: await locateAnyLog(dir.path) });
}

async function blame(location: LogLocation, name: string, isMaskingOn = true) {
  const { changes } = await readKeyHistory(createLogSource(location), name, { secrets: new SecretMasker(isMaskingOn) });
  return (await collect(changes)) as ForeignKeyChange[];
}

async function readPreviews(location: LogLocation, where = 'true') {
  const options = { selection: await Selection.create({ where }), secrets: new SecretMasker(true), previewMax: 200 };
  const rows = await collect(inspectLog(location, options));
  return Object.fromEntries(rows.flatMap((row) => (row.type === 'entry' ? [[row.index, row.preview]] : [])));
}

describe("Nomad's entries", () => {
  it('name the job and the sender, by the name that the token had then', async () => {
    await using log = await openLog('full');
    const previews = await readPreviews(log.location);
    expect(previews).toMatchObject({
      15: 'cas variable prod/app/db by alice',
      40: 'register job prod/web by bob',
      45: 'deployment status: prod/web',
      55: 'scale job prod/web, group g, from 1 to 2',
      82: 'stop job prod/web (purge) by robert',
      85: 'stop job default/web (purge), staging/web (purge)',
    });
    expect(Object.values(previews).filter((text) => String(text).startsWith('message'))).toEqual([]);
  });

  it('take the names of older tokens from the snapshot', async () => {
    await using log = await openLog('compacted');
    expect(Object.keys(await readPreviews(log.location, 'caller == "alice"'))).toEqual(['64', '72', '92']);
  });

  it('keep their entire text, with readable times', async () => {
    await using log = await openLog('full');
    const selection = await Selection.create({ grep: 'deregister job.*"Purge":true.*"SubmitTime":"2026-12-26T12:21' });
    expect(await collect(dumpLog(log.location, { selection }))).toMatchObject([{ index: '82', caller: 'robert' }]);
  });

  it('are counted by message type, job and token', async () => {
    await using log = await openLog('full');
    const { messageTypes, jobs, clients, keys } = await computeLogStats(log.location);
    expect(messageTypes.find(({ name }) => name === 'register job')?.entries).toBe(9);
    expect(jobs[0]?.name).toBe('prod/web');
    expect(clients.map(({ name }) => name)).toContain('robert');
    expect(keys[0]).toMatchObject({ key: 'app/db', namespace: 'prod', entries: 9 });
  });
});

describe("Nomad's variables", () => {
  it('are those that its API lists, in the log and in a backup', async () => {
    await using log = await openLog('full');
    const needsValue = () => true;
    const fromLog = await readKeyState(createLogSource(log.location), { needsValue });
    for (const state of [fromLog, await readStateFileKeys(join(FIXTURES, 'nomad/backup.snap'), needsValue)]) {
      expect([...(state?.items ?? [])]).toMatchObject([
        { namespace: 'default', key: 'app/db', revision: 14 },
        { namespace: 'default', key: 'locks/held', revision: 26, properties: { lock: 'held' } },
        { namespace: 'prod', key: 'app/db', revision: 24 },
      ]);
      expect(state?.objects?.filter(({ type }) => type === 'job')).toMatchObject([{ namespace: 'prod', name: 'api' }]);
    }
  });

  it('refuse what Nomad refused, and keep their value when the lock is released', async () => {
    await using log = await openLog('full');
    const changes = await blame(log.location, 'prod/app/db', false);
    expect(changes.map(({ refusal }) => refusal)).toEqual([
      null,
      'its condition was false',
      null,
      ...Array(4).fill('another client holds the lock'),
      null,
      'it was not locked',
    ]);
    expect(changes[7]).toMatchObject({ change: 'lock released', after: changes[2]?.after });
  });

  it('match a bare path in every namespace', async () => {
    await using log = await openLog('full');
    const changes = (await blame(log.location, 'app/db')).slice(0, 4);
    expect(changes.map(({ op, namespace }) => `${op} ${namespace}`)).toEqual([
      'put default',
      'put prod',
      'put staging',
      'delete staging',
    ]);
  });
});

describe('the history of a Nomad job', () => {
  it('has the versions of `nomad job history -p`, also after a purge', async () => {
    await using log = await openLog('full');
    const changes = await blame(log.location, 'prod/web');
    const task = '+/- TaskGroups[g].Tasks[t]';
    expect(changes.map(({ caller, change }) => `${caller}: ${change}`)).toEqual([
      'alice: job registered: version 0',
      'bob: job registered: version 1',
      'null: job reverted by a failed deployment: version 2',
      'alice: job registered: version 3',
      'robert: job registered: version 4',
      'alice: job registered: version 5',
      'robert: job stopped: version 6',
      'alice: job registered: version 7',
      'robert: job PURGED',
    ]);
    expect(changes[1]?.details).toEqual([
      `${task}.Config.command: "/bin/sleep" => "/bin/nope"`,
      `${task}.Env.PW: (masked)`,
    ]);
    expect(changes[3]?.details).toEqual(['+/- TaskGroups[g].Count: "1" => "2"']);
    // Version 4 was submitted with another count, but with -preserve-counts.
    expect(changes[4]?.details?.join()).not.toContain('Count');
    expect(JSON.stringify(changes)).not.toContain('SEKRET');
    expect((await blame(log.location, 'prod/web', false))[1]?.details?.[1]).toContain('"SEKRET1" => "SEKRET2"');
  });

  it('shows each job that the garbage collector purges in one entry', async () => {
    await using log = await openLog('full');
    const purges = (await blame(log.location, 'web')).filter(({ index }) => index === '85');
    expect(purges.map(({ namespace }) => namespace)).toEqual(['default', 'staging']);
  });

  it('gives no version that the log does not show', async () => {
    await using log = await openLog('compacted');
    expect((await blame(log.location, 'api')).map(({ change }) => change)).toEqual([
      'job registered (the log does not show what it was before)',
      'job stopped: version 1',
    ]);
  });
});

it.each([
  ['nomad/backup.snap', 'Variables', { entries: 3, bytes: 663 }],
  ['backups/consul.snap', 'autopilot', { entries: 1 }],
  ['backups/vault.snap', 'core/keyring', { entries: 1 }],
])('counts the rows of %s', async (file, group, tally) => {
  expect((await readStateFileKeys(join(FIXTURES, file), () => false))?.rows?.get(group)).toMatchObject(tally);
});

it.each([
  ['"prod/app/db" in state', 'prod'],
  ['"app/db" in state', 'default'],
  ['size(state) == 2', 'prod'],
])('bisect keeps namespaces apart in %s', async (condition, namespace) => {
  await using log = await openLog('full');
  const result = await bisectLog(createLogSource(log.location), await compileBisectCondition(condition));
  expect(result).toMatchObject({ changes: [{ key: 'app/db', namespace }] });
});
