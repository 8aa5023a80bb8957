import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findLog } from '../../../../src/cli/log/find-log.ts';
import { DatabaseFile } from '../../../../src/foreign/etcd/database-file.ts';
import { type EtcdMember, openMember } from '../../../../src/foreign/etcd/member.ts';
import { DeletionTracker, type TrackerOptions } from '../../../../src/foreign/etcd/undelete/deletions.ts';
import { addFreePages } from '../../../../src/foreign/etcd/undelete/free-pages.ts';
import { openDeletions } from '../../../../src/foreign/etcd/undelete/open-deletions.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { decodeUtf8, encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { unpackFixture } from '../../support/fixtures.ts';

const PAGE_BYTES = 4096;

const open = async (path: string) => openMember((await findLog(path, undefined, () => {})).location);

function copyMember(edit: (database: Buffer) => void = () => {}): Promise<EtcdMember> {
  const directory = temporaryDirectory();
  unpackFixture('etcd/compacted-deletes.tar.br', directory);
  const path = join(directory, 'member/snap/db');
  const database = readFileSync(path);
  edit(database);
  writeFileSync(path, database);
  return open(directory);
}

const replace = (text: string, replacement: string) => (database: Buffer) => {
  while (database.includes(text)) database.write(replacement, database.indexOf(text));
};

/** Writes the header of an empty leaf into the middle of the long value. */
function reuseOverflowPage(database: Buffer): void {
  const id = Math.floor(database.indexOf('long last') / PAGE_BYTES) + 3;
  database.writeBigUInt64LE(BigInt(id), id * PAGE_BYTES);
  database.writeBigUInt64LE(2n, id * PAGE_BYTES + 8);
}

async function read(member: EtcdMember, otherMembers: EtcdMember[] = [], options: TrackerOptions = {}) {
  const source = createLogSource(member.location);
  const reader = await openDeletions(source, member, { names: [] }, { ...options, otherMembers });
  return (await reader(() => true)).deletions;
}

async function summarize(...args: Parameters<typeof read>): Promise<string[]> {
  return (await read(...args)).map(({ key, object, value, freePage, isPossiblyOutdated }) => {
    if (value === undefined) return `${object?.name} unknown`;
    const text = /"text":"(.*?)"/.exec(decodeUtf8(value))?.[1] ?? `${key} ${decodeUtf8(value)}`;
    return `${text}: ${freePage ?? 'log'}${isPossiblyOutdated ? ', possibly outdated' : ''}`;
  });
}

it('finds each deletion once, with its last value, and takes no rejected request for a change', async () => {
  expect(await summarize(await copyMember())).toEqual([
    'long last: last',
    'edited last: last',
    'stale-update last: last',
    'stale-delete last: last',
    'created-again last: last',
    'young last: log',
    'blind last: unconfirmed, possibly outdated',
    'config/a one: unconfirmed, possibly outdated',
    'config/b two: unconfirmed, possibly outdated',
  ]);
});

it('offers an older version if the last one does not decode, unless another member has it', async () => {
  const member = await copyMember(replace('edited last', 'edited"last'));
  expect(await summarize(member)).toContain('edited first: older, possibly outdated');
  expect(await summarize(member, [await copyMember()])).toContain('edited last: last');
});

it('drops a value with a reused page even if it decodes, and keeps the values after it', async () => {
  // Like a string in protobuf, this accepts any bytes.
  const decrypt = (_: string, value: Uint8Array) => encodeUtf8(decodeUtf8(value).replace(/x{9}.*x{9}/s, ''));
  const summary = await summarize(await copyMember(reuseOverflowPage), [], { decrypt });
  expect(summary.slice(0, 2)).toEqual(['long unknown', 'edited last: last']);
});

it('keeps the stored bytes of a value that it decrypts', async () => {
  const [long] = await read(await copyMember(), [], { decrypt: () => encodeUtf8('{}') });
  expect(long?.value).toEqual(encodeUtf8('{}'));
  expect(long?.ciphertext?.length).toBeGreaterThan(30_000);
});

it('does not confirm a value on which members disagree', async () => {
  const other = await copyMember(replace('edited last', 'edited lost'));
  expect(await summarize(await copyMember(), [other])).toContain('edited last: unconfirmed, possibly outdated');
});

it('ignores the writes that a backup has in its free pages from after its last revision', async () => {
  const directory = temporaryDirectory();
  unpackFixture('etcd/busy-restore.tar.br', directory);
  const path = join(directory, 'backup.db');
  const tracker = new DeletionTracker(() => true);
  tracker.add({
    changes: [{ key: '', before: null, after: null, isInDeletedRange: () => true }],
    isLeaseExpiry: false,
  });
  const history = { ...tracker.finish(), deletions: [], note: undefined };
  const listFoundKeys = async () => {
    const reader = addFreePages(async () => history, [new DatabaseFile({ path, name: path })], {});
    return (await reader(() => true)).deletions.map(({ key }) => key);
  };

  expect(await listFoundKeys()).toEqual(['churn', 'first']);

  // Without its meta pages, nothing shows where the backup ends.
  writeFileSync(path, readFileSync(path).fill(0, 0, 2 * PAGE_BYTES));
  expect(await listFoundKeys()).toContainEqual(expect.stringMatching(/^ghost\//));
});

it('refuses a copy from another cluster, even with the same member IDs', async () => {
  const stranger = await open(join(import.meta.dirname, '../../fixtures/etcd/kubernetes'));
  for (const other of [stranger, await copyMember(replace('survivor last', 'stranger last'))])
    await expect(read(await copyMember(), [other])).rejects.toMatchObject({ code: 'usage' });
});
