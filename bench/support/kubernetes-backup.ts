/** Generates an etcd backup of ConfigMaps of about 1 KB, one in each revision. Filling a real etcd takes much longer. */
import { createHash } from 'node:crypto';
import { appendFileSync, closeSync, createReadStream, openSync, writeFileSync, writeSync } from 'node:fs';
import { type BoltPair, encodeBoltFile } from '../../src/foreign/containers/bbolt-writer.ts';

const DELETIONS = 20;
const NAMESPACES = 100;
const START_SECONDS = Date.UTC(2026, 0, 1) / 1000;
const EMPTY_BUCKETS = ['alarm', 'auth', 'authRoles', 'authUsers', 'lease', 'members_removed'];

/** The key of an object that is never deleted. */
export const EXISTING_KEY = nameObject(0).key;

/** The deletions come last. `isCompacted` puts a compaction just before them. */
export async function writeKubernetesBackup(path: string, objects: number, isCompacted: boolean): Promise<void> {
  const compactions = isCompacted ? ['finishedCompactRev', 'scheduledCompactRev'] : [];
  const meta = [
    toPair('consistent_index', encodeUint64(objects + DELETIONS + 4)),
    ...compactions.map((name) => toPair(name, encodeRevision(objects + 1))),
    toPair('term', encodeUint64(2)),
  ];
  const pages = encodeBoltFile(
    new Map<string, Iterable<BoltPair>>([
      ['key', encodeRecords(objects)],
      ['meta', meta],
      ['cluster', [toPair('clusterVersion', '3.5.0')]],
      ['members', [toPair('1', JSON.stringify({ id: 1, peerURLs: ['http://127.0.0.1:2380'], name: 'default' }))]],
      ...EMPTY_BUCKETS.map((name) => [name, []] as const),
    ]),
  );
  const file = openSync(path, 'wx');
  let step = pages.next();
  for (; step.done !== true; step = pages.next()) writeFileSync(file, step.value);
  writeSync(file, step.value, 0, step.value.length, 0);
  closeSync(file);
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  appendFileSync(path, hash.digest());
}

/** The values are mvccpb.KeyValue messages. */
function* encodeRecords(objects: number): Generator<BoltPair> {
  let revision = 2;
  for (let i = 0; i < objects; i++, revision++) {
    const value = encodeMessage({ 1: nameObject(i).key, 2: revision, 3: revision, 4: 1, 5: encodeConfigMap(i) });
    yield toPair(encodeRevision(revision), value);
  }
  for (let i = 1; i < objects; i += Math.ceil(objects / DELETIONS), revision++)
    yield toPair(`${encodeRevision(revision)}t`, encodeMessage({ 1: nameObject(i).key }));
}

function nameObject(number: number) {
  const [namespace, name] = [`team-${number % NAMESPACES}`, `settings-${number}`];
  return { namespace, name, key: `/registry/configmaps/${namespace}/${name}` };
}

/** Encodes the object as the API server stores it after `kubectl create`. */
function encodeConfigMap(number: number): string {
  const { namespace, name } = nameObject(number);
  const uid = `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;
  const time = encodeMessage({ 1: START_SECONDS + Math.floor(number / 10), 2: 0 });
  const fields = encodeMessage({ 1: '{"f:data":{".":{},"f:config":{}}}' });
  const manager = encodeMessage({
    1: 'kubectl-create',
    2: 'Update',
    3: 'v1',
    4: time,
    6: 'FieldsV1',
    7: fields,
    8: '',
  });
  const metadata = encodeMessage({ 1: name, 2: '', 3: namespace, 4: '', 5: uid, 6: '', 7: 0, 8: time, 17: manager });
  const object = encodeMessage({ 1: metadata, 2: encodeMessage({ 1: 'config', 2: ''.padEnd(690, `${name} `) }) });
  const type = encodeMessage({ 1: 'v1', 2: 'ConfigMap' });
  return `k8s\0${encodeMessage({ 1: type, 2: object, 3: '', 4: '' })}`;
}

/** Returns protobuf with one character for each byte, because joining strings is much faster than joining arrays. */
function encodeMessage(fields: Record<number, string | number>): string {
  let message = '';
  for (const [field, value] of Object.entries(fields))
    message +=
      typeof value === 'number'
        ? encodeVarint(8 * Number(field)) + encodeVarint(value)
        : encodeVarint(8 * Number(field) + 2) + encodeVarint(value.length) + value;
  return message;
}

function encodeVarint(value: number): string {
  return value < 128
    ? String.fromCharCode(value)
    : String.fromCharCode(128 + (value % 128)) + encodeVarint(value >>> 7);
}

function encodeRevision(revision: number): string {
  return `${encodeUint64(revision)}_${encodeUint64(0)}`;
}

function encodeUint64(value: number): string {
  return Buffer.from(value.toString(16).padStart(16, '0'), 'hex').toString('latin1');
}

function toPair(key: string, value: string): BoltPair {
  return { key: Buffer.from(key, 'latin1'), value: Buffer.from(value, 'latin1') };
}
