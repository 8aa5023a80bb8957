import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { encodeBoltFile } from '../../../../src/foreign/containers/bbolt-writer.ts';
import { encodeProtoField as field } from '../../../../src/foreign/containers/replace-fields.ts';
import { openMember } from '../../../../src/foreign/etcd/member.ts';
import { locateRevisions } from '../../../../src/foreign/etcd/system.ts';
import { type DeletionReader, readDeletions } from '../../../../src/foreign/etcd/undelete/deletions.ts';
import { openDeletions } from '../../../../src/foreign/etcd/undelete/open-deletions.ts';
import { readSelected } from '../../../../src/foreign/etcd/undelete/select.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { concatBytes, encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const encodeObject = (metadata = {}) => encodeUtf8(JSON.stringify({ apiVersion: 'v1', kind: 'Any', metadata }));
const [OBJECT, TERMINATING] = [encodeObject(), encodeObject({ deletionTimestamp: '2026-12-25T20:36:18Z' })];
const UNTOUCHED = '/registry/configmaps/other/untouched';
const put = (key: string, value = OBJECT, lease = 0n) => ({ key, fields: [field(5, value), field(6, lease)] });
const remove = (key: string) => ({ key, fields: [] });

function renewLease(seconds: bigint) {
  const envelope = [field(1, field(2, encodeUtf8('Lease'))), field(2, field(2, field(4, field(1, seconds))))];
  return put('/registry/leases/kube-node-lease/a', concatBytes([encodeUtf8('k8s\0'), ...envelope]));
}

/** The changes of each revision, from 2 on. */
const REVISIONS = [
  [put('/registry/configmaps/shop/b'), put('/registry/configmaps/shop/a'), put('/registry/namespaces/shop')],
  [put(UNTOUCHED), put('/registry/persistentvolumes/v'), put('/registry/pods/other/named')],
  [put('expired', OBJECT, 7n), put('swapped', OBJECT, 8n), put('again'), put('\xfe'), put('\xff')],
  [renewLease(1_798_230_000n)],
  [remove('expired')],
  [remove('swapped'), put(UNTOUCHED)],
  [remove('again'), remove('\xfe'), remove('\xff')],
  [renewLease(1_798_230_010n)],
  [put('again'), put('/registry/pods/other/named', TERMINATING)],
  [put('/registry/namespaces/shop', TERMINATING)],
  [put('/registry/configmaps/shop/a', encodeObject({ generation: 2 }))],
  [put(UNTOUCHED)],
];

function writeDatabase(compaction: number): string {
  const toHex = (number: number) => number.toString(16).padStart(16, '0');
  const encodeRevision = (main: number, sub = 0, isDelete = false) =>
    Buffer.from(`${toHex(main)}5f${toHex(sub)}${isDelete ? '74' : ''}`, 'hex');
  const records = REVISIONS.flatMap((changes, i) =>
    changes.map(({ key, fields }, sub) => ({
      key: encodeRevision(i + 2, sub, fields.length === 0),
      value: concatBytes([field(1, Buffer.from(key, 'latin1')), ...fields]),
    })),
  );
  const meta = [{ key: encodeUtf8('scheduledCompactRev'), value: encodeRevision(compaction) }];
  const writer = encodeBoltFile(new Map(Object.entries({ key: records, meta })));
  const pages: Uint8Array[] = [];
  let step = writer.next();
  for (; step.done !== true; step = writer.next()) pages.push(step.value);
  const path = join(temporaryDirectory(), 'db');
  writeFileSync(path, concatBytes(pages.with(0, step.value)));
  return path;
}

it.each([1, 4, 8, 13])('finds what a replay of all keys finds, after a compaction at %d', async (compaction) => {
  const location = locateRevisions(writeDatabase(compaction), 'db');
  const source = createLogSource(location);
  for (const names of [[], ['pod/named', 'expired']]) {
    const request = { names, output: 'out' };
    const summarize = async (reader: DeletionReader) => {
      const { deletions, existing, times, note } = (await readSelected(reader, request)).history;
      return {
        deletions,
        note,
        times: deletions.map(({ start }) => times.estimateTime(BigInt(start.earliest))),
        values: ['again', '/registry/persistentvolumes/v'].map((key) => existing.get(key)?.value),
        hasReadAllKeys: existing.has(UNTOUCHED),
      };
    };
    const replayed = await summarize((needsValue) => readDeletions(source, needsValue));
    const indexed = await summarize(await openDeletions(source, openMember(location), request, {}));
    expect(indexed).toEqual({ ...replayed, hasReadAllKeys: false });
    expect(indexed.deletions.length).toBeGreaterThan(2);
  }
});
