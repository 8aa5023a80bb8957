import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findCurrentMembers } from '../../../../src/foreign/etcd/startup/current-members.ts';
import { createLogFiles } from '../../../../src/inspect/log/foreign/server-files.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { concatBytes, toBytes } from '../../../../src/lib/bytes.ts';
import { crc32c } from '../../../../src/logfmt/crc.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { field, message, WalWriter } from '../../support/etcd-wal.ts';

const SNAPSHOT_INDEX = 2;
const COMMIT_INDEX = 5;

/** Each letter of `ids` is a member. `!` makes the checksum wrong. */
function encodeSnapshot(ids: string): Uint8Array {
  const members = { Children: Object.fromEntries([...ids.replace('!', '')].map((id) => [id, {}])) };
  const store = JSON.stringify({ Root: { Children: { 0: { Children: { members } } } } });
  const data = concatBytes([field(1, toBytes(store)), field(2, message(0n, BigInt(SNAPSHOT_INDEX), 1n))]);
  return concatBytes([message(ids.includes('!') ? 0n : BigInt(crc32c(data))), field(2, data)]);
}

/** `3` is a put at index 3, `3+b` adds the member b, `3-b` removes it, and `3!` is damaged. */
function encodeLog(entries: string): Uint8Array {
  const writer = new WalWriter().begin().snapshot(0, 0).put(1, 1).put(2, 1);
  const damagedOffsets: number[] = [];
  for (const [index, sign, id] of entries.split(' ')) {
    if (sign === '!') damagedOffsets.push(writer.bytes + 40);
    if (id === undefined) writer.put(Number(index), 1, 40);
    else writer[sign === '+' ? 'addMember' : 'removeMember'](Number(index), 1, BigInt(`0x${id}`));
  }
  const file = writer.state(1, COMMIT_INDEX).file();
  for (const offset of damagedOffsets) file[offset] = 1;
  return file;
}

it.each([
  ['omits a member that only the database has', 'ab', 5n, 'a', '3 4 5', 'a'],
  ['keeps a member that joined after the snapshot', 'ab', 5n, 'a', '3 4+b 5', 'ab'],
  ['knows no members if a gap may hide a join', 'ab', 5n, 'a', '3 4! 5', ''],
  ['knows no members if damage at the end may hide a join', 'ab', 5n, 'a', '3 4 5 6!', ''],
  ['needs no intact log if the snapshot agrees', 'ab', 4n, 'ab', '3 4! 5', 'ab'],
  ['needs no intact log for a member that is known to be removed', 'aB', 4n, 'a', '3 4! 5', 'a'],
  ['applies the committed changes that the database lacks', 'ab', 3n, 'ab', '3 4+c 5-b 6+d', 'ac'],
  ['does not apply a change that the database rejected', 'ab', 5n, 'a', '3+b 4+c 5', 'ab'],
  ['ignores an overwritten change', 'ab', 3n, 'ab', '3 4-b 4 5', 'ab'],
  ['prefers a snapshot that is newer than the database', 'ab', 1n, 'ac', '3 4 5', 'ac'],
  ['ignores a snapshot of another cluster', 'ab', 1n, 'cd', '3 4 5', 'ab'],
  ['ignores a damaged snapshot', 'ab', 5n, 'a!', '3 4 5', 'ab'],
  ['makes no list from changes alone', '', 0n, 'a', '3 4+b 5', ''],
])('%s', async (_, stored, index, snapshot, entries, expected) => {
  await using dir = await TempDir.make();
  await dir.write('member/snap/0000000000000001-0000000000000002.snap', encodeSnapshot(snapshot));
  await dir.write('member/wal/0000000000000000-0000000000000000.wal', encodeLog(entries));
  const location = await locateAnyLog(join(dir.path, 'member/wal'));
  const list = {
    index,
    members: [...stored].map((id) => ({ id, ...(id !== id.toLowerCase() && { isRemoved: true as const }) })),
  };
  const log = { location, committedThrough: BigInt(COMMIT_INDEX) };

  const members = await findCurrentMembers(list, createLogFiles(location), log);
  expect(members.flatMap(({ id, isRemoved }) => (isRemoved ? [] : id)).join('')).toBe(expected);
});
