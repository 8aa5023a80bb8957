import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { planAccident, reviewSelection } from '../../../../src/foreign/etcd/undelete/accident.ts';
import { readDeletions } from '../../../../src/foreign/etcd/undelete/deletions.ts';
import { readSelected, type UndeleteRequest } from '../../../../src/foreign/etcd/undelete/select.ts';
import type { ReplaySource } from '../../../../src/inspect/log/replay/log-replay.ts';
import { EMPTY_BYTES, encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { renderPlan } from '../../support/piped.ts';

const NAMESPACE = '/registry/namespaces/shop';
const JOB = '/registry/jobs/shop/a';
const [MAP_A, MAP_B] = ['/registry/configmaps/shop/a', '/registry/configmaps/shop/b'];
const TERMINATING = { deletionTimestamp: '2026-12-25T20:36:18Z' };

const encode = (kind: string, fields = {}, metadata = {}) =>
  encodeUtf8(JSON.stringify({ apiVersion: 'v1', kind, metadata, ...fields }));
const put = (key: string, after: Uint8Array | null, revision?: number, revisionBefore?: number) => ({
  effect: { revision, changes: [{ key, before: null, after, revisionBefore }] },
});
const remove = (key: string, revisionBefore?: number) => put(key, null, undefined, revisionBefore);
const GAP = { followsGap: true, effect: { changes: [] } };
const withCondition = (type: string) => ({ status: { conditions: [{ type, status: 'True' }] } });

async function plan(entries: readonly object[], flags: Partial<UndeleteRequest> = { namespace: 'shop' }) {
  const batches = [entries.map((entry) => ({ frame: { command: EMPTY_BYTES }, ...entry }))];
  const source = { replay: async () => ({ batches, gaps: { startIndex: 0n, indexesAfterGaps: [] } }) };
  const request = { names: [], ...flags, output: 'out.yaml' };
  const { history, selected } = await readSelected(
    (needsValue) => readDeletions(source as unknown as ReplaySource, needsValue),
    request,
  );
  const result = planAccident(history, selected, request);
  reviewSelection({ plan: result, history, request });
  const { written, remarks, alternatives, files, commands } = result;
  const text = [...(files.at(-1)?.chunks ?? [])].join('');
  return {
    written: written.map(({ key }) => key),
    remarks: Object.fromEntries([...remarks].map(([code, deletions]) => [code, deletions.map(({ key }) => key)])),
    alternatives,
    commands,
    text,
    report: renderPlan(result, history, [], new Map()),
    readObjects: () => parseAllDocuments(text).map((each) => each.toJS()),
  };
}

it('marks a value from before a gap, unless the delete proves its revision', async () => {
  const created = [put(MAP_A, encode('ConfigMap'), 2), put(MAP_B, encode('ConfigMap'), 3)];
  const { remarks, text } = await plan([...created, GAP, remove(MAP_A, 2), remove(MAP_B, 9)]);
  expect(remarks).toEqual({ 'possibly-outdated': [MAP_B] });
  expect(text.match(/# Possibly outdated/g)).toHaveLength(1);
});

it('finds what was deleted in a gap, and does not run a Job that may have finished in it', async () => {
  const { remarks } = await plan([
    put(MAP_A, encode('ConfigMap'), 2),
    put(JOB, encode('Job'), 3),
    { ...GAP, restored: [] },
  ]);
  expect(remarks).toEqual({ 'possibly-outdated': [MAP_A], 'possibly-finished': [JOB] });
});

it('leaves out what exists again, and what has no known value', async () => {
  const value = encode('ConfigMap');
  const { remarks } = await plan([put(MAP_A, value), remove(MAP_A), put(MAP_A, value), remove(MAP_B, 1)]);
  expect(remarks).toEqual({ 'exists-again': [MAP_A], 'unknown-value': [MAP_B] });
});

it.each([
  ['Failed', [NAMESPACE, JOB]],
  ['Complete', [NAMESPACE]],
])('waits for a terminating namespace, in which a Job has become %s', async (condition, keys) => {
  const { written, remarks, commands } = await plan([
    put(NAMESPACE, encode('Namespace')),
    put(MAP_A, encode('ConfigMap')),
    put(JOB, encode('Job')),
    remove(MAP_A),
    put(NAMESPACE, encode('Namespace', {}, TERMINATING)),
    put(JOB, encode('Job', withCondition(condition))),
  ]);
  expect(written).toEqual(keys);
  expect(remarks['deleted-earlier']).toEqual([MAP_A]);
  expect(commands[0]).toBe('kubectl wait --for=delete --timeout=10m namespaces/shop');
});

it('keeps the addresses that a user chose, and removes generated selectors', async () => {
  const managedFields = [{ fieldsV1: { 'f:spec': { 'f:clusterIP': {} } } }];
  const labels = { app: 'a', 'controller-uid': '1' };
  const values = [
    encode('Service', { spec: { clusterIP: 'None' } }),
    encode('Service', { spec: { clusterIP: '10.0.0.1', ports: [{ port: 80, nodePort: 30001 }] } }),
    encode('Service', { spec: { clusterIP: '10.0.0.2' } }, { managedFields }),
    encode('Job', { spec: { selector: {}, template: { metadata: { labels } } } }),
  ];
  const { readObjects } = await plan(values.flatMap((value, i) => [put(`${JOB}${i}`, value), remove(`${JOB}${i}`)]));
  expect(readObjects().map(({ spec }) => spec)).toEqual([
    { clusterIP: 'None' },
    { ports: [{ port: 80 }] },
    { clusterIP: '10.0.0.2' },
    { template: { metadata: { labels: { app: 'a' } } } },
  ]);
});

it.each([
  ['data', 'pv', 'kubectl patch'],
  ['other', undefined, 'kubectl apply'],
])('binds a volume again only if no other claim has it: %s', async (name, volumeName, command) => {
  const key = '/registry/persistentvolumeclaims/shop/data';
  const volume = encode('PersistentVolume', { spec: { claimRef: { namespace: 'shop', name, uid: '2' } } });
  const claim = encode('PersistentVolumeClaim', { spec: { volumeName: 'pv' } }, { uid: '1' });
  const { commands, readObjects } = await plan([
    put('/registry/persistentvolumes/pv', volume),
    put(key, claim),
    remove(key),
  ]);
  expect(commands[0]).toContain(command);
  expect(readObjects()[0].spec.volumeName).toBe(volumeName);
});

it('applies a deleted definition before its custom resources', async () => {
  const definition = '/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com';
  const widget = '/registry/example.com/widgets/shop/a';
  const created = [put(definition, encode('CustomResourceDefinition')), put(widget, encode('Widget'))];
  const { commands } = await plan([...created, remove(widget), remove(definition)], { names: ['widget/a'] });
  expect(commands.join('\n')).toMatch(/apply .* out.crds.yaml\n.* wait .* out.crds.yaml\n.* apply .* out.yaml$/);
});

it('refuses a name that several namespaces had', async () => {
  const entries = [MAP_A, '/registry/configmaps/x/a'].flatMap((key) => [put(key, encode('ConfigMap')), remove(key)]);
  await expect(plan(entries, { names: ['cm/a'] })).rejects.toThrow('Several namespaces had cm/a: shop, x.');
});

it('quotes keys and binary values for etcdctl, and writes only keys that do not exist', async () => {
  const { text } = await plan([put('-é"', Uint8Array.of(0, 10, 92, 255)), remove('-é"')], { prefix: '-' });
  expect(text).toBe('create("-\\xc3\\xa9\\"") = "0"\n\nput -- "-\\xc3\\xa9\\"" "\\x00\\x0a\\\\\\xff"\n\n\n');
});

it.each([
  [129, 1],
  [2, 600_000],
])('splits %i keys of %i bytes into two transactions', async (count, bytes) => {
  const keys = Array.from({ length: count }, (_, i) => `k${i}`);
  const entries = keys.flatMap((key) => [put(key, new Uint8Array(bytes).fill(97)), remove(key)]);
  const { text, commands } = await plan(entries, { prefix: 'k' });
  expect(text.match(/\n\n\n/g)).toHaveLength(2);
  expect(commands[0]).toMatch(/^awk /);
});

it('does not take a custom resource with the plural "namespaces" for a namespace', async () => {
  const key = '/registry/servicebus.azure.com/namespaces/shop/bus';
  expect((await plan([put(key, encode('Bus')), remove(key)])).written).toEqual([key]);
});

it('finds a named object that is still terminating, and waits for it in its group', async () => {
  const key = '/registry/serving.knative.dev/services/shop/a';
  const entries = [put(key, encode('Widget')), put(key, encode('Widget', {}, TERMINATING))];
  const { commands } = await plan(entries, { names: ['service/a'] });
  expect(commands[0]).toBe('kubectl wait --for=delete --timeout=10m services.serving.knative.dev/a -n shop');
});

it('writes a key for etcdctl, also if its object owned others', async () => {
  const child = encode('ConfigMap', {}, { ownerReferences: [{ uid: '1' }] });
  const entries = [put(MAP_A, encode('ConfigMap', {}, { uid: '1' })), put(MAP_B, child), remove(MAP_A), remove(MAP_B)];
  expect(await plan(entries, { names: [MAP_A] })).toMatchObject({
    written: [MAP_A],
    commands: ['etcdctl txn < out.yaml'],
  });
});

it('does not bring back the old volume of a claim that exists again', async () => {
  const [key, volume] = ['/registry/persistentvolumeclaims/shop/data', '/registry/persistentvolumes/pv'];
  const claim = (volumeName: string) => put(key, encode('PersistentVolumeClaim', { spec: { volumeName } }));
  const entries = [put(volume, encode('PersistentVolume')), claim('pv'), remove(key), remove(volume), claim('new')];
  expect((await plan(entries)).written).toEqual([]);
});

it('does not tie a claim to a volume that is reserved for another', async () => {
  const key = '/registry/persistentvolumeclaims/shop/data';
  const volume = encode('PersistentVolume', { spec: { claimRef: { namespace: 'shop', name: 'other' } } });
  const claim = encode('PersistentVolumeClaim', { spec: { volumeName: 'pv' } });
  const { remarks } = await plan([put('/registry/persistentvolumes/pv', volume), put(key, claim), remove(key)]);
  expect(remarks).toEqual({ 'volume-lost': [key] });
});

it('reports a new node port, also if the cluster IP stays', async () => {
  const key = '/registry/services/specs/shop/a';
  const managedFields = [{ fieldsV1: { 'f:spec': { 'f:clusterIP': {} } } }];
  const spec = { clusterIP: '10.0.0.2', ports: [{ port: 80, nodePort: 30001 }] };
  const { remarks } = await plan([put(key, encode('Service', { spec }, { managedFields })), remove(key)]);
  expect(remarks).toEqual({ 'new-address': [key] });
});

it('does not write the value of an older object whose key another took in a gap', async () => {
  const version = (uid: string, metadata = {}) =>
    put(MAP_A, encode('ConfigMap', { data: { uid } }, { uid, ...metadata }));
  const entries = [version('1'), version('1', TERMINATING), GAP, version('2', TERMINATING), remove(MAP_A)];
  expect((await plan(entries)).readObjects()).toMatchObject([{ data: { uid: '2' } }]);
});

const ACCOUNT = '/registry/serviceaccounts/shop/default';
const account = (fields = {}) => put(ACCOUNT, encode('ServiceAccount', fields, { name: 'default' }));
const PULL = { imagePullSecrets: [{ name: 'pull' }] };

it.each([
  ['no settings', [account(), remove(ACCOUNT)], []],
  ['a pull secret', [account(PULL), remove(ACCOUNT)], [ACCOUNT]],
  ['no token mount', [account({ automountServiceAccountToken: false }), remove(ACCOUNT)], [ACCOUNT]],
  ['a plain successor', [account(PULL), remove(ACCOUNT), account()], [ACCOUNT]],
  ['a successor with settings', [account(PULL), remove(ACCOUNT), account(PULL)], []],
])('writes the default account only if that restores settings: %s', async (_, entries, written) => {
  expect((await plan(entries)).written).toEqual(written);
});

it('names what an operator controlled, and a status that is dropped', async () => {
  const [database, dump] = ['/registry/shop.io/databases/shop/a', '/registry/shop.io/dumps/shop/a'];
  const owned = (apiVersion: string) => ({ ownerReferences: [{ apiVersion, controller: true }] });
  const { remarks, text } = await plan([
    put(database, encode('Database', { apiVersion: 'shop.io/v1', status: { id: 7 } })),
    put(dump, encode('Dump', { apiVersion: 'shop.io/v1' }, owned('shop.io/v1'))),
    put(JOB, encode('Job', {}, owned('batch/v1'))),
    ...[database, dump, JOB].map((key) => remove(key)),
  ]);
  expect(text).toContain('# The status was:\n#   id: 7\n');
  expect(remarks).toEqual({
    'status-removed': [database],
    'owned-by-operator': [dump],
    'created-by-controller': [JOB],
  });
});

it('finds a named volume in spite of --namespace', async () => {
  const key = '/registry/persistentvolumes/pv';
  const entries = [put(key, encode('PersistentVolume')), remove(key)];
  expect((await plan(entries, { names: ['pv/pv'], namespace: 'shop' })).written).toEqual([key]);
  expect((await plan(entries)).written).toEqual([]);
});

it('warns of a repeated variable, but not of a volume that is mounted twice', async () => {
  const pod = (container: object) => encode('Pod', { spec: { containers: [container] } });
  const { remarks } = await plan([
    put(MAP_A, pod({ env: [{ name: 'A' }, { name: 'A' }] })),
    put(MAP_B, pod({ volumeMounts: ['/a', '/b'].map((mountPath) => ({ name: 'v', mountPath })) })),
    remove(MAP_A),
    remove(MAP_B),
  ]);
  expect(remarks).toEqual({ 'duplicate-entries': [MAP_A] });
});

const [CLAIM, VOLUME] = ['/registry/persistentvolumeclaims/shop/data', '/registry/persistentvolumes/pv'];
const CLAIM_REF = { namespace: 'shop', name: 'data', uid: '1' };
const putClaim = (metadata = {}, volumeName = 'pv') =>
  put(CLAIM, encode('PersistentVolumeClaim', { spec: { volumeName } }, { ...CLAIM_REF, ...metadata }));
const putVolume = (persistentVolumeReclaimPolicy: string, metadata = {}) =>
  put(VOLUME, encode('PersistentVolume', { spec: { claimRef: CLAIM_REF, persistentVolumeReclaimPolicy } }, metadata));
const createAndDelete = (key: string, value = encode('Any')) => [put(key, value), remove(key)];
const toPatterns = (...patterns: readonly RegExp[]) => patterns.map((each) => expect.stringMatching(each));

it.each([
  ['its claim', [putClaim(TERMINATING)], []],
  ['the volume itself', [putVolume('Delete', TERMINATING)], ['pv']],
  ['the namespace of another object', [put(NAMESPACE, encode('Namespace', {}, TERMINATING))], ['cm/a']],
  [
    'the owner of its claim',
    [putClaim({ ownerReferences: [{ uid: '7' }] }), put(JOB, encode('Job', {}, { uid: '7', ...TERMINATING }))],
    [],
  ],
])('retains a volume before it waits for %s', async (_, entries, names) => {
  const before = [putVolume('Delete'), putClaim(), put(MAP_A, encode('ConfigMap'))];
  const { commands, text } = await plan([...before, ...entries], { namespace: 'shop', names });
  expect(commands.slice(0, 2)).toEqual(toPatterns(/patch pv pv .*Retain/, /wait --for=delete/));
  expect(text).not.toContain('Policy: Delete');
});

it('retains and binds the volume of a terminating claim, even if the files do not have the volume', async () => {
  const { commands, text } = await plan([putClaim(), putClaim(TERMINATING)]);
  expect(commands).toEqual(toPatterns(/pv pv .*Retain/, /wait/, /pv pv .*claimRef/, /apply/));
  expect(text).toContain('volumeName: pv');
});

it('keeps a terminating object out of a transaction, which it would fail', async () => {
  const { written } = await plan([...createAndDelete(MAP_A), putClaim(TERMINATING)], { prefix: '/' });
  expect(written).toEqual([MAP_A]);
});

it.each([
  ['another volume', 'Retain', 'new', [/pv new .*Retain/, /pv pv .*claimRef/]],
  ['its old volume', 'Retain', 'pv', []],
  ['the only volume that is left', undefined, 'new', [/pv new .*Retain/]],
])('writes a named claim that exists again with %s', async (_, policy, volumeName, patterns) => {
  const entries = [
    ...(policy ? [putVolume(policy)] : []),
    putClaim(),
    remove(CLAIM),
    putClaim({ uid: '2' }, volumeName),
  ];
  const { commands } = await plan(entries, (await plan(entries)).alternatives.get('exists-again'));
  expect(commands).toEqual(toPatterns(...patterns, /apply .*--force-conflicts/));
});

it('gives each manager the fields that are restored', async () => {
  const kept = { manager: "it's", fieldsV1: { 'f:spec': { 'f:a': {} } } };
  const managedFields = [kept, { manager: 'operator', subresource: 'status', fieldsV1: { 'f:status': {} } }];
  const fields = { apiVersion: 'batch/v1', spec: { a: 1 }, status: {} };
  const value = encode('Job', fields, { namespace: 'shop', name: 'a', managedFields });
  const { text } = await plan(createAndDelete(JOB, value));
  const [, patch = ''] = /^# managers: job.batch\/a --namespace=shop '--patch=([^']*)'$/m.exec(text) ?? [];
  expect(JSON.parse(patch)).toEqual({ metadata: { managedFields: [kept] } });
});

it.each([
  ['a line break in its name', 'a\nb', 'helm'],
  ['too many fields', 'a', 'x'.repeat(200_000)],
])('says that it cannot restore the managers of an object with %s', async (_, name, manager) => {
  const value = encode('Role', {}, { name, managedFields: [{ manager, fieldsV1: {} }] });
  expect((await plan(createAndDelete(MAP_A, value))).remarks).toEqual({ 'managers-lost': [MAP_A] });
});

const getRecordKey = (version: number) => `/registry/secrets/shop/sh.helm.release.v1.web.v${version}`;
const HELM_ANNOTATIONS = { 'meta.helm.sh/release-name': 'web', 'meta.helm.sh/release-namespace': 'shop' };

function putRecord(version: number, status: string, creationTimestamp?: string) {
  const release = btoa(gzipSync(JSON.stringify({ info: { status } })).toString('base64'));
  const labels = { owner: 'helm', name: 'web', version: String(version), status };
  return put(
    getRecordKey(version),
    encode('Secret', { data: { release } }, { namespace: 'shop', labels, creationTimestamp }),
  );
}

it.each([
  ['superseded', 'deployed'],
  ['deployed', 'failed'],
])('undoes helm uninstall: the revision after a %s one was %s', async (previous, status) => {
  const entries = [putRecord(9, previous), putRecord(10, 'uninstalling'), remove(getRecordKey(10))];
  const [{ metadata, data }] = (await plan(entries, { namespace: 'shop', secrets: true })).readObjects();
  const { info } = JSON.parse(gunzipSync(Buffer.from(atob(data.release), 'base64')).toString());
  expect([metadata.labels.status, info.status]).toEqual([status, status]);
});

it.each([
  [HELM_ANNOTATIONS, ['helm rollback --no-hooks web 2 -n shop']],
  [{}, []],
])('rolls back a release with a kept history only if its objects are restored', async (annotations, rollbacks) => {
  const entries = [putRecord(2, 'uninstalled'), ...createAndDelete(MAP_A, encode('ConfigMap', {}, { annotations }))];
  expect((await plan(entries)).commands.slice(1)).toEqual(rollbacks);
  expect((await plan(entries, { names: ['cm/a'] })).commands).toHaveLength(1);
});

const tick = (seconds: number) => ({ effect: { changes: [], time: { timeMs: 1000 * seconds, precision: 'about' } } });

it.each([
  ['minutes apart', [tick(100)], [tick(110), tick(400)]],
  ['at one time', [tick(100)], []],
  ['without times', [], []],
])('offers the earlier of two deletions %s', async (_, before, between) => {
  const lose = (data: string) => createAndDelete(MAP_A, encode('ConfigMap', { data }));
  const entries = [...before, ...lose('original'), ...between, ...lose('empty')];
  const { text, alternatives } = await plan(entries);
  expect(text).toContain('empty');
  expect((await plan(entries, alternatives.get('deleted-repeatedly'))).text).toContain('original');
});

it('leaves out an older deletion, even if nothing was written in between, and offers it', async () => {
  const entries = [tick(100), ...createAndDelete(MAP_A), tick(400), ...createAndDelete(MAP_B)];
  const { written, remarks, alternatives } = await plan(entries);
  expect([written, remarks]).toEqual([[MAP_B], { 'older-left-out': [MAP_A] }]);
  expect((await plan(entries, alternatives.get('older-left-out'))).written).toEqual([MAP_A]);
});

it.each([
  [50, [MAP_A, MAP_B]],
  [150, [MAP_B]],
])('goes by the %i entries between two deletions if their times are only lower bounds', async (count, expected) => {
  const start = { effect: { changes: [], time: { timeMs: 1_000, precision: 'after' } } };
  const others = Array.from({ length: count }, () => put('other', EMPTY_BYTES));
  const entries = [start, ...createAndDelete(MAP_A), ...others, ...createAndDelete(MAP_B)];
  expect((await plan(entries)).written).toEqual(expected);
});

it('offers to leave out an older deletion that --since includes', async () => {
  const entries = [tick(100), ...createAndDelete(MAP_A), tick(400), ...createAndDelete(MAP_B)];
  const { written, remarks, alternatives } = await plan(entries, { namespace: 'shop', since: new Date(0) });
  expect([written, remarks]).toEqual([[MAP_A, MAP_B], { older: [MAP_A] }]);
  expect((await plan(entries, alternatives.get('older'))).written).toEqual([MAP_B]);
});

it('does not take the end of a slow helm uninstall for another accident', async () => {
  const entries = [
    tick(100),
    putRecord(1, 'uninstalling'),
    ...createAndDelete(MAP_A),
    tick(400),
    remove(getRecordKey(1)),
  ];
  expect((await plan(entries, { namespace: 'shop', secrets: true })).remarks.older).toBeUndefined();
});

it('offers only the cluster-wide objects that were deleted at the same time', async () => {
  const [old, role] = ['/registry/clusterroles/old', '/registry/clusterroles/web'];
  const entries = [tick(100), ...createAndDelete(old), tick(400), ...createAndDelete(role), ...createAndDelete(MAP_A)];
  const { written, alternatives } = await plan(entries);
  expect(written).toEqual([MAP_A]);
  expect((await plan(entries, alternatives.get('cluster-wide'))).written).toEqual([role]);
});

it.each([
  ['others were deleted once', [MAP_A], [MAP_A, MAP_B]],
  ['--since has excluded others', [MAP_B, MAP_B, MAP_A], [MAP_A]],
])('names the objects that were deleted twice if %s', async (_, early, late) => {
  const lose = (keys: readonly string[]) => keys.flatMap((key) => createAndDelete(key));
  const entries = [tick(100), ...lose(early), tick(110), tick(400), ...lose(late)];
  const { alternatives } = await plan(entries, { namespace: 'shop', since: new Date(300_000) });
  expect(alternatives.get('deleted-repeatedly')?.names).toEqual(['configmaps/shop/a']);
  expect((await plan(entries, alternatives.get('deleted-repeatedly'))).written).toEqual([MAP_A]);
});

it('does not offer to overwrite the record of a live Helm release', async () => {
  const created = [putRecord(1, 'deployed'), putClaim()];
  const { alternatives } = await plan([...created, remove(getRecordKey(1)), remove(CLAIM), ...created]);
  expect(alternatives.get('exists-again')?.names).toEqual(['persistentvolumeclaims/shop/data']);
});

it.each([
  ['2026-01-01', {}],
  ['2026-01-03', { 'release-reinstalled': [getRecordKey(2)] }],
])('leaves out a Helm record only if the first revision, from %s, is younger', async (created, remarks) => {
  const entries = [putRecord(2, 'deployed', '2026-01-02'), remove(getRecordKey(2)), putRecord(1, 'deployed', created)];
  expect((await plan(entries, { namespace: 'shop', secrets: true })).remarks).toEqual(remarks);
  expect((await plan(entries, { names: ['secret/sh.helm.release.v1.web.v2'], secrets: true })).written).toHaveLength(1);
});

it('points out a Helm hook, but not its earlier runs', async () => {
  const run = createAndDelete(MAP_A, encode('ConfigMap', {}, { annotations: { 'helm.sh/hook': 'pre-upgrade' } }));
  expect((await plan([...run, ...run])).remarks).toEqual({ 'helm-hook': [MAP_A] });
});

it('does not offer the cluster-wide objects of a release in another namespace', async () => {
  const roles = ['shop', 'other'].flatMap((name) => {
    const annotations = { 'meta.helm.sh/release-namespace': name };
    return createAndDelete(`/registry/clusterroles/${name}`, encode('ClusterRole', {}, { annotations }));
  });
  const { remarks } = await plan([...roles, ...createAndDelete(MAP_A)]);
  expect(remarks).toEqual({ 'cluster-wide': ['/registry/clusterroles/shop'] });
});

it('does not take the objects of a CRD for related because it was deleted at the same time', async () => {
  const definition = '/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com';
  const { remarks } = await plan([
    put(definition, encode('CustomResourceDefinition')),
    put(definition, encode('CustomResourceDefinition', {}, TERMINATING)),
    ...createAndDelete('/registry/example.com/widgets/blog/known'),
    remove('/registry/example.com/widgets/blog/unknown', 1),
    remove(definition),
    ...createAndDelete(MAP_A),
  ]);
  expect(remarks).toEqual({ 'cluster-wide': [definition] });
});

it('offers no command for a cluster-wide object whose value is unknown', async () => {
  const { report, alternatives } = await plan([remove('/registry/clusterroles/web', 1), ...createAndDelete(MAP_A)]);
  expect(report).toMatch(/; 1 lost.\nLost.*: clusterroles web\./);
  expect(alternatives.size).toBe(0);
});

it.each([{ namespace: 'shop' }, { prefix: '/' }])(
  'names a written value that Kubernetes cannot decode: %o',
  async (flags) => {
    // The field `data` has the wire type of a number.
    const value = encodeUtf8('k8s\0\n\x0f\n\x02v1\x12\tConfigMap\x12\r\n\t\n\x01a\x1a\x04shop\x10\x01');
    const { written, report } = await plan([...createAndDelete(MAP_A, value), ...createAndDelete(MAP_B)], flags);
    expect(written).toEqual([MAP_A, MAP_B]);
    expect(report).toMatch(/0 lost, 1 written but damaged.\n.*\nDamaged: configmap shop\/a\./s);
    expect(report).not.toContain('does not know');
  },
);

it('names every lost object, but counts more than a screenful of others', async () => {
  const widget = encode('Widget', { apiVersion: 'example.com/v1', status: { phase: 'Ready' } });
  const entries = Array.from({ length: 30 }, (_, i) => [
    ...createAndDelete(`/registry/example.com/widgets/shop/w${i}`, widget),
    remove(`/registry/configmaps/shop/lost${i}`, 1),
  ]);
  const { report } = await plan(entries.flat());
  expect(report.match(/shop\/lost\d/g)).toHaveLength(30);
  expect(report).toContain('Without status: widget (30), listed by --json.');
});
