import { describe, expect, it } from 'vitest';
import { decodeStoredObject } from '../../../src/foreign/kubernetes/decode-object.ts';
import {
  describeObjectDiff,
  findKubernetesWriteTimeMs,
  formatKubernetesValue,
  summarizeKubernetesValue,
} from '../../../src/foreign/kubernetes/describe-object.ts';
import { concatBytes, encodeUtf8, toBytes } from '../../../src/lib/bytes.ts';

type Fields = readonly (readonly [number: number, value: string | number | Fields | Uint8Array])[];

/** A message of Protocol Buffers. */
function message(fields: Fields): Uint8Array {
  return concatBytes(
    fields.flatMap(([number, value]) => {
      if (typeof value === 'number') return [varint(number * 8), varint(value)];
      const bytes = typeof value === 'string' || value instanceof Uint8Array ? toBytes(value) : message(value);
      return [varint(number * 8 + 2), varint(bytes.length), bytes];
    }),
  );
}

function varint(value: number): Uint8Array {
  const bytes: number[] = [];
  let rest = value;
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128);
  return Uint8Array.from([...bytes, rest]);
}

function stored(kind: string, object: Fields, apiVersion = 'v1'): Uint8Array {
  const unknown = message([
    [
      1,
      [
        [1, apiVersion],
        [2, kind],
      ],
    ],
    [2, object],
  ]);
  return concatBytes([encodeUtf8('k8s\0'), unknown]);
}

const META: Fields = [
  [1, 'web'],
  [3, 'default'],
  [8, [[1, 1_700_000_000]]],
  [
    11,
    [
      [1, 'app'],
      [2, 'web'],
    ],
  ],
  [
    13,
    [
      [1, 'ReplicaSet'],
      [3, 'web-7d4b'],
      [6, 1],
    ],
  ],
  [
    17,
    [
      [1, 'kubelet'],
      [2, 'Update'],
      [4, [[1, 1_700_000_000]]],
    ],
  ],
];

describe('an object of Kubernetes', () => {
  it('is shown with the names of its fields', () => {
    const pod = stored('Pod', [
      [1, META],
      [
        2,
        [
          [
            2,
            [
              [1, 'main'],
              [2, 'nginx:1.25'],
            ],
          ],
          [
            2,
            [
              [1, 'proxy'],
              [2, 'envoy'],
              [
                8,
                [
                  [
                    1,
                    [
                      [1, 'cpu'],
                      [2, [[1, '100m']]],
                    ],
                  ],
                ],
              ],
            ],
          ],
          [10, 'node-1'],
        ],
      ],
      [
        3,
        [
          [1, 'Running'],
          [
            2,
            [
              [1, 'Ready'],
              [2, 'True'],
            ],
          ],
          [
            8,
            [
              [1, 'main'],
              [4, 0],
              [5, 3],
            ],
          ],
        ],
      ],
    ]);
    expect(formatKubernetesValue(pod)?.split('\n')).toEqual([
      'kind: Pod',
      'apiVersion: v1',
      'metadata.name: web',
      'metadata.namespace: default',
      'metadata.creationTimestamp: 2023-11-14T22:13:20Z',
      'metadata.labels.app: web',
      'metadata.ownerReferences[web-7d4b].kind: ReplicaSet',
      'metadata.ownerReferences[web-7d4b].name: web-7d4b',
      'metadata.ownerReferences[web-7d4b].controller: true',
      'spec.containers[main].name: main',
      'spec.containers[main].image: nginx:1.25',
      'spec.containers[proxy].name: proxy',
      'spec.containers[proxy].image: envoy',
      'spec.containers[proxy].resources.limits.cpu: 100m',
      'spec.nodeName: node-1',
      'status.phase: Running',
      'status.conditions[Ready].type: Ready',
      'status.conditions[Ready].status: True',
      'status.containerStatuses[main].name: main',
      'status.containerStatuses[main].ready: false',
      'status.containerStatuses[main].restartCount: 3',
    ]);
    expect(summarizeKubernetesValue(pod)).toBe('Pod, nginx:1.25 envoy, node-1, Running');
  });

  it('of another kind is shown by the numbers of its fields', () => {
    const object = stored('Widget', [
      [1, [[1, 'fast']]],
      [2, 'example.com/disk'],
      [
        3,
        [
          [1, 'type'],
          [2, 'ssd'],
        ],
      ],
      [
        3,
        [
          [1, 'zone'],
          [2, 'a'],
        ],
      ],
      [5, 7],
      [6, 0],
      [9, Uint8Array.of(0xff, 0xfe, 0)],
    ]);
    expect(formatKubernetesValue(object)?.split('\n')).toEqual([
      'kind: Widget',
      'apiVersion: v1',
      'metadata.name: fast',
      '#2[0]: example.com/disk',
      '#3[0].#1[0]: type',
      '#3[0].#2[0]: ssd',
      '#3[1].#1[0]: zone',
      '#3[1].#2[0]: a',
      '#5[0]: 7',
      '#9[0]: 3 bytes',
    ]);
  });

  it('says what changed', () => {
    const service = (port: number, session: string): Uint8Array =>
      stored('Service', [
        [1, META],
        [
          2,
          [
            [
              1,
              [
                [1, 'http'],
                [3, port],
              ],
            ],
            [3, '10.0.0.1'],
            [7, session],
          ],
        ],
      ]);
    expect(describeObjectDiff(service(80, 'None'), service(81, 'ClientIP'))).toBe(
      'spec.ports[http].port: 80 -> 81, spec.sessionAffinity: None -> ClientIP',
    );
    const lease = (second: number): Uint8Array =>
      stored(
        'Lease',
        [
          [
            2,
            [
              [1, 'node-1'],
              [4, [[1, second]]],
            ],
          ],
        ],
        'coordination.k8s.io/v1',
      );
    expect(describeObjectDiff(lease(1_700_000_000), lease(1_700_000_010))).toBe(
      'spec.renewTime: 2023-11-14T22:13:20.000000Z -> 2023-11-14T22:13:30.000000Z',
    );
  });

  it('keeps the lines of a file in a ConfigMap', () => {
    const map = stored('ConfigMap', [
      [
        2,
        [
          [1, 'app.conf'],
          [2, 'a = 1\nb = 2\n'],
        ],
      ],
    ]);
    expect(formatKubernetesValue(map)?.split('\n')).toEqual([
      'kind: ConfigMap',
      'apiVersion: v1',
      'data.app.conf:',
      '  a = 1',
      '  b = 2',
    ]);
  });

  it('that is encrypted is said to be', () => {
    const value = concatBytes([encodeUtf8('k8s:enc:aescbc:v1:key1:'), Uint8Array.of(1, 200, 3)]);
    expect(summarizeKubernetesValue(value)).toBe('encrypted by Kubernetes, aescbc:v1:key1');
  });

  it('in CBOR is said to be', () => {
    expect(summarizeKubernetesValue(Uint8Array.of(0xd9, 0xd9, 0xf7, 0xa0))).toBe('CBOR value');
  });

  it('lists the fields that are newer than the table, or malformed', () => {
    const pod = stored('Pod', [
      [
        2,
        [
          [10, 7],
          [999, 1],
        ],
      ],
    ]);
    expect(decodeStoredObject(pod)?.unknownFields).toEqual([
      { path: 'spec.#10', value: 7n },
      { path: 'spec.#999', value: 1n },
    ]);
  });

  it('that is nested without end does not break anything', () => {
    let bytes = encodeUtf8('end');
    for (let depth = 0; depth < 5_000; depth++) bytes = message([[1, bytes]]);
    const object = concatBytes([
      encodeUtf8('k8s\0'),
      message([
        [1, [[2, 'Pod']]],
        [2, [[99, bytes]]],
      ]),
    ]);
    expect(formatKubernetesValue(object)).toMatch(/bytes$/m);
    const json = `{"kind":"Widget","spec":${'['.repeat(9_000)}${']'.repeat(9_000)}}`;
    expect(summarizeKubernetesValue(encodeUtf8(json))).toBeUndefined();
  });
});

it.each(['constructor', '__proto__', 'valueOf', 'toString'])('the kind %s is like any other unknown kind', (kind) => {
  const value = stored(kind, [[1, META]]);
  expect(summarizeKubernetesValue(value)).toBe(kind);
  expect(findKubernetesWriteTimeMs(value)).toBeUndefined();
  expect(decodeStoredObject(value)?.object).toMatchObject({ kind, metadata: { name: 'web' } });
});
