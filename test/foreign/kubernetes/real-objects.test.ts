import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { decodeStoredObject } from '../../../src/foreign/kubernetes/decode-object.ts';
import {
  describeObjectDiff,
  findKubernetesWriteTimeMs,
  summarizeKubernetesValue,
} from '../../../src/foreign/kubernetes/describe-object.ts';
import { maskKubernetesObject } from '../../../src/foreign/kubernetes/mask-object.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import type { ForeignKeyChange } from '../../../src/inspect/log/foreign/key-history.ts';
import { readKeyState } from '../../../src/inspect/log/replay/log-replay.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { bisectLog, compileBisectCondition } from '../../../src/inspect/tools/history/bisect.ts';
import { readKeyHistory } from '../../../src/inspect/tools/history/blame.ts';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { collect } from '../../inspect/temp-dir.ts';

const FIXTURE = join(import.meta.dirname, '../fixtures/kubernetes-objects');

/** Values that Kubernetes 1.34 stored, in base64: one of each kind with kubectl's object, and pairs by log index. */
const { objects, changes } = JSON.parse(gunzipSync(readFileSync(join(FIXTURE, 'objects.json.gz'))).toString());

const getValue = (kind: string) => Buffer.from(objects[kind].value, 'base64');
const encodeWidget = (spec: unknown) => encodeUtf8(JSON.stringify({ kind: 'Widget', spec }));

describe('a stored object', () => {
  // Kubernetes stores a CustomResourceDefinition as v1beta1, and converts it for kubectl.
  it.each(Object.keys(objects).filter((kind) => kind !== 'CustomResourceDefinition'))('equals kubectl: %s', (kind) => {
    const object = structuredClone(objects[kind].object);
    delete object.metadata.resourceVersion;
    // The API server adds the type of a StatefulSet's claims when it reads them.
    for (const claim of object.spec?.volumeClaimTemplates ?? []) {
      delete claim.apiVersion;
      delete claim.kind;
    }
    expect(decodeStoredObject(getValue(kind))).toStrictEqual({ object, unknownFields: [] });
  });

  it('has the time and the count of an event of events.k8s.io', () => {
    const event = getValue('Event with series');
    expect(findKubernetesWriteTimeMs(event)).toBe(Date.parse('2026-12-25T20:34:41.261Z'));
    expect(summarizeKubernetesValue(event)).toMatch(/, 2$/);
  });
});

describe('a difference', () => {
  it.each([
    [352, /^metadata.annotations.deployment.kubernetes.io\/revision: \(none\) -> 1, status.conditions: added [^ ]+$/],
    [473, /^image: nginx:1.25 -> nginx:1.26, metadata.generation: 1 -> 2$/],
    [615, /^spec.replicas: 3 -> 5, metadata.generation: 2 -> 3$/],
    [639, /^status.replicas: 3 -> 5, status.updatedReplicas: 3 -> 5$/],
    [645, /status.conditions\[Available\].status: False -> True, and 4 more$/],
    [686, /^rules\[0\].resources: added secrets$/],
    [688, /^spec.rules\[0\].host: shop.example -> shop2.example, /],
    [689, /^spec.suspend: false -> true, /],
    [697, /^metadata.labels.tier: gold -> \(none\)$/],
    [790, /^metadata.deletionTimestamp: \(none\) -> 2026-12-25T20:36:18Z, phase: Active -> Terminating$/],
  ])('at index %i is what happened', (index, expected) => {
    const [before, after] = changes[index].map((value: string) => Buffer.from(value, 'base64'));
    expect(describeObjectDiff(before, after, maskKubernetesObject)).toMatch(expected);
  });

  it.each([
    [['b', 'c'], ['a', 'b', 'c'], 'spec: added a'],
    [['a', 'a'], ['a'], 'spec: removed a'],
    [['a', 'b'], ['b', 'a'], 'spec: reordered'],
    [['a', 'b'], ['a', 'c'], 'spec[1]: b -> c'],
    [{}, { emptyDir: {} }, 'spec.emptyDir: (none) -> {}'],
    ['80', 80, 'spec: "80" -> 80'],
    [`${'x'.repeat(500)}1`, `${'x'.repeat(500)}2`, `spec: …${'x'.repeat(20)}1 -> …${'x'.repeat(20)}2`],
    [{ password: 'a' }, { password: 'b' }, 'spec.password: changed (masked)'],
    [['--token', 'a'], ['--token', 'b'], 'spec[1]: changed (masked)'],
    [{ secretName: 'a' }, { secretName: 'b' }, 'spec.secretName: a -> b'],
  ])('in a custom resource, case %#', (before, after, expected) => {
    expect(describeObjectDiff(encodeWidget(before), encodeWidget(after), maskKubernetesObject)).toBe(expected);
  });
});

describe('credentials', () => {
  it.each(Object.keys(objects).filter((kind) => kind !== 'Secret'))('and nothing else are masked: %s', (kind) => {
    const value = getValue(kind);
    const masked = maskKubernetesObject(value);
    expect(decodeUtf8(masked)).not.toContain('DUMMY');
    expect(masked === value).toBe(!value.includes('DUMMY'));
  });

  // This DaemonSet has a token in its variables, its arguments, a probe and its last-applied-configuration.
  const KEY = '/registry/daemonsets/default/web';
  const openLog = async () => createLogSource(await locateAnyLog(FIXTURE));
  const readChanges = async (secrets: SecretMasker) =>
    (await collect((await readKeyHistory(await openLog(), KEY, { secrets })).changes)) as ForeignKeyChange[];

  it('do not hide the rest of a change', async () => {
    const rows = await readChanges(new SecretMasker(true));
    expect(rows.slice(1, 4).map(({ change }) => change.split(', ')[0])).toEqual([
      'image: nginx:1.25 -> nginx:1.26',
      'spec.template.spec.containers[web].env[API_TOKEN].value: changed (masked)',
      'spec.template.spec.containers[web].env: added {"name":"A","value":"b"}',
    ]);
    expect(JSON.stringify(rows)).not.toContain('DUMMY');
  });

  it('are shown on request', async () => {
    const secrets = new SecretMasker(false);
    expect((await readChanges(secrets))[2]?.change).toContain('env[API_TOKEN].value: DUMMY-1 -> DUMMY-2');
  });

  it('are masked in the state and by bisect, whose condition still finds them', async () => {
    const secrets = new SecretMasker(true);
    const { items } = await readKeyState(await openLog(), { at: 7n, needsValue: () => true });
    const condition = await compileBisectCondition(`state["${KEY}"].contains("DUMMY-2")`);
    const found = await bisectLog(await openLog(), condition, { secrets });
    for (const text of [[...items].map((item) => decodeUtf8(secrets.maskValue(item))).join(), JSON.stringify(found)]) {
      expect(text).toContain('nginx:1.26');
      expect(text).not.toContain('DUMMY');
    }
  });
});
