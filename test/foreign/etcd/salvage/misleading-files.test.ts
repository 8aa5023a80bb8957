import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { ProtoMessage } from '../../../../src/foreign/containers/protobuf.ts';
import { encodeProtoMessage } from '../../../../src/foreign/containers/replace-fields.ts';
import { findRemains } from '../../../../src/foreign/etcd/cli/find-remains.ts';
import { KeyValue, V2Request } from '../../../../src/foreign/etcd/format/messages.ts';
import { salvage } from '../../../../src/foreign/etcd/salvage/salvage.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { KUBERNETES_MEMBER_ID, WalWriter } from '../../support/etcd-wal.ts';
import { fixturePath, unpackFixture } from '../../support/fixtures.ts';
import { renderSalvage } from '../../support/piped.ts';
import { readBoltFile } from '../../support/salvage-judge.ts';

const DATABASE = 'data/member/snap/db';
const FIRST_WAL = 'data/member/wal/0000000000000000-0000000000000000.wal';
const SAVED_KEYS = ['first', 'churn'];
const ALL_KEYS = [...SAVED_KEYS, 'real/1', 'real/2', 'real/3', 'real/4', 'real/5'];

let directory: string;
const getPath = (name: string) => join(directory, name);

beforeEach(() => {
  directory = temporaryDirectory();
  unpackFixture('etcd/busy-restore.tar.br', directory);
});

async function run(...names: string[]) {
  const output = getPath('out.db');
  const inputs = await Promise.all(names.map((name) => findRemains(getPath(name), name)));
  const report = await salvage(inputs, { output, dropsDoubtful: false, mayLackUsers: true });
  const records = (await readBoltFile(output)).get('key');
  const keys = records?.map(({ value }) => ProtoMessage.decode(value)?.getString(KeyValue.key));
  const text = renderSalvage(report, { output, report: '' });
  return { ...report, keys, text, isComplete: text.includes('is complete') };
}

function zeroMetaPages(): void {
  writeFileSync(getPath(DATABASE), readFileSync(getPath(DATABASE)).fill(0, 0, 8192));
}

it('ignores the later writes in the free pages of a backup', async () => {
  expect(await run('backup.db')).toMatchObject({ keys: SAVED_KEYS, isComplete: true });
});

it.each(['data', DATABASE])('ignores the writes from before a restore in %s', async (name) => {
  expect(await run(name)).toMatchObject({ keys: ALL_KEYS, isComplete: true });
});

it('finds the tree of a restored member by its log, and accepts its backup', async () => {
  zeroMetaPages();
  expect(await run('data', 'backup.db')).toMatchObject({ keys: ALL_KEYS, isComplete: true });
});

it('warns of an earlier bump if a restored member has lost its database', async () => {
  expect(await run('data', 'backup.db')).toMatchObject({ mayLackBump: false });
  for (const name of [DATABASE, 'out.db']) rmSync(getPath(name));
  expect((await run('data', 'backup.db')).text).toContain('If that restore used --bump-revision');
});

it('calls no key certain if nothing shows which of two histories is right', async () => {
  zeroMetaPages();
  expect(await run(DATABASE)).toMatchObject({ certainCount: 0, isComplete: false });
});

it('calls no key certain if the log begins after the end of the database', async () => {
  cpSync(fixturePath('etcd/kubernetes/member/snap/db'), getPath(DATABASE));
  rmSync(getPath(FIRST_WAL));
  const log = new WalWriter().begin(KUBERNETES_MEMBER_ID).put(0x100, 9).state(9, 0x100);
  writeFileSync(getPath('data/member/wal/0000000000000001-0000000000000100.wal'), log.file());
  expect(await run('data')).toMatchObject({ certainCount: 0, detachedLogs: [expect.any(String)] });
});

it('is not complete without the v2 keys', async () => {
  rmSync(getPath('data/member/snap'), { recursive: true });
  const request = encodeProtoMessage(V2Request, { id: 1n, method: Buffer.from('PUT'), path: Buffer.from('/1/a') });
  writeFileSync(getPath(FIRST_WAL), new WalWriter().begin().put(1, 1).entry(2, 1, request).state(1, 2).file());
  expect(await run('data')).toMatchObject({ isComplete: false, text: expect.stringContaining('has v2 keys') });
});

it('writes nothing if the users are lost, unless that is accepted', async () => {
  rmSync(getPath(DATABASE));
  const options = { output: getPath('out.db'), dropsDoubtful: false, mayLackUsers: false };

  await expect(salvage([await findRemains(getPath('data'), 'data')], options)).rejects.toThrow('roles are lost');
  expect(existsSync(options.output)).toBe(false);
});
