import { describe, expect, it } from 'vitest';
import { decodeObjectMetadata, findWritingManager } from '../../../src/foreign/kubernetes/find-writer.ts';
import { type AuditEvent, KeyAudit } from '../../../src/foreign/kubernetes/key-audit.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import type { ForeignKeyChange } from '../../../src/inspect/log/foreign/key-history.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { readKeyHistory } from '../../../src/inspect/tools/history/blame.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { readAuditText, unpackAuditedLog } from '../support/audited-cluster.ts';

const SETTINGS = '/registry/configmaps/shop0/settings';
const COPY = '/registry/configmaps/shop0/copy';
const SECRET = '/registry/secrets/shop0/db';
const WEB = '/registry/deployments/shop0/web';
const WIDGET = '/registry/example.com/widgets/shop0/w1';
const NAMESPACE = '/registry/namespaces/shop0';

const EVENTS: readonly AuditEvent[] = readAuditText()
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line));

/** Returns the program in blame, the client in stats and the user of each revision of a key. */
async function blame(key: string, events = EVENTS) {
  const source = createLogSource(await locateAnyLog(unpackAuditedLog()));
  const extractWrites = await source.createWritesExtractor();
  const clients = new Map<string, string | undefined>();
  for await (const { item } of source.read())
    if (item.type === 'entry') clients.set(String(item.frame.index), extractWrites(item.frame).client);
  const audit = new KeyAudit(key);
  for (const event of events) audit.add(event);
  const rows = new Map<number, { program: string | null; client: string | undefined; user: string | null }>();
  for await (const change of (await readKeyHistory(source, key)).changes as AsyncIterable<ForeignKeyChange>) {
    const write = change.getKubernetesWrite?.();
    const user = (write && audit.findUser(write, change)?.user) ?? null;
    rows.set(Number(change.revision), { program: change.program, client: clients.get(change.index), user });
  }
  return rows;
}

it.each([
  ['a creation', SETTINGS, 262, 'alice-tool', 'alice'],
  ['one of three writes in a second', SETTINGS, 283, 'dave-tool', 'dave'],
  ['the removal of a label', SETTINGS, 336, null, 'carol'],
  ['a patch at the level Metadata', SETTINGS, 349, 'erin-tool', 'erin'],
  ['an apply that only shares a field', SETTINGS, 405, null, null],
  ['a copy that came with the managedFields of its original', COPY, 411, 'dave-tool', 'dave'],
  ['a deletion that waits for a finalizer, and is repeated', COPY, 413, null, 'carol'],
  ['the removal of the last finalizer', COPY, 414, null, null],
  ['a deletion after a dry run that the level Metadata does not reveal', SECRET, 415, null, null],
  ['the deletion of a second object with the same name', SECRET, 424, null, 'alice'],
  ['scaling at the level Metadata', WEB, 323, null, null],
  ['a second status in one second', WEB, 328, null, 'system:serviceaccount:kube-system:deployment-controller'],
  ['the status of a custom resource', WIDGET, 390, 'bob-tool', 'bob'],
  ['the deletion of a custom resource', WIDGET, 416, null, 'dave'],
  ['the deletion of a namespace', NAMESPACE, 457, null, 'carol'],
])('%s', async (_, key, revision, program, user) => {
  expect((await blame(key)).get(revision)).toEqual({ program, client: program ?? 'kube-apiserver-etcd-client', user });
});

it('stats does not blame a removal on the program of an entry that it skipped', async () => {
  const source = createLogSource(await locateAnyLog(unpackAuditedLog()));
  const extractWrites = await source.createWritesExtractor();
  const clients = new Map<bigint, string | undefined>();
  // dave adds a label at index 288, bob adds one at 291, and carol removes bob's at 343.
  for await (const { item } of source.read())
    if (item.type === 'entry' && item.frame.index !== 288n && item.frame.index !== 291n)
      clients.set(item.frame.index, extractWrites(item.frame).client);
  expect(clients.get(343n)).toBe('kube-apiserver-etcd-client');
});

describe('the audit log', () => {
  it('names who scaled, if no other request can have done it', async () => {
    const rows = await blame(
      WEB,
      EVENTS.filter(({ user }) => user?.username !== 'erin'),
    );
    expect(rows.get(391)?.user).toBe('carol');
  });

  it('names nobody for a write that it lacks, although a no-op and a dry run return its revision', async () => {
    const rows = await blame(
      SETTINGS,
      EVENTS.filter(({ user }) => user?.username !== 'carol'),
    );
    expect(rows.get(336)?.user).toBeNull();
  });

  it('of another cluster names nobody, even with the same names, revisions and times', async () => {
    const events = JSON.parse(JSON.stringify(EVENTS).replaceAll('"uid":"', '"uid":"other-'));
    for (const key of [SETTINGS, WIDGET, NAMESPACE])
      expect(new Set([...(await blame(key, events)).values()].map(({ user }) => user))).toEqual(new Set([null]));
  });
});

describe('managedFields', () => {
  const version = (...entries: readonly (readonly [manager: string, second: number, ...fields: string[]])[]) => {
    const managedFields = entries.map(([manager, second, ...fields]) => ({
      fieldsV1: Object.fromEntries(fields.map((name) => [`f:${name}`, {}])),
      manager,
      operation: 'Update',
      time: new Date(second * 1000).toISOString(),
    }));
    return decodeObjectMetadata(encodeUtf8(JSON.stringify({ kind: 'Widget', metadata: { managedFields } })));
  };
  const before = version(['helm', 10, 'a', 'b'], ['operator', 20, 'c']);

  it.each([
    ['a newer time', version(['helm', 20, 'a', 'b'], ['operator', 20, 'c']), 'helm'],
    ['a field gained in the same second', version(['helm', 10, 'a'], ['operator', 20, 'b', 'c']), 'operator'],
    ['a lost field', version(['helm', 10, 'a'], ['operator', 20, 'c']), undefined],
    ['two changed entries', version(['helm', 30, 'a', 'b'], ['operator', 30, 'c']), undefined],
    ['an entry from a backup', version(['restored', 5, 'a', 'b', 'c']), undefined],
  ])('with %s', (_, after, manager) => {
    expect(findWritingManager(before, after)?.manager).toBe(manager);
  });

  it('prove nothing if the previous value is unknown', () => {
    expect(findWritingManager(undefined, version(['helm', 10, 'a']))).toBeUndefined();
  });

  it('show the owner who rewrites a ConfigMap within one second, but not who removes a key', () => {
    const configMap = (shape: string) => before && { ...before, shape };
    expect(findWritingManager(configMap('90 3'), configMap('90 3'))?.manager).toBe('operator');
    expect(findWritingManager(configMap('90 3'), configMap('90 2'))).toBeUndefined();
  });
});
