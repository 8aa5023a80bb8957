import { describe, expect, it } from 'vitest';
import {
  decodeKubernetesObject,
  describeObjectDiff,
  findKubernetesWriteTimeMs,
  formatKubernetesValue,
  summarizeKubernetesValue,
} from '../../../../../src/inspect/systems/etcd/kubernetes/describe-object.ts';
import { concatBytes, encodeUtf8, toBytes } from '../../../../../src/lib/bytes.ts';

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

function stored(kind: string, object: Fields): Uint8Array {
  const unknown = message([
    [
      1,
      [
        [1, 'v1'],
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

function changeOf(before: Uint8Array, after: Uint8Array): string {
  const [old, now] = [decodeKubernetesObject(before), decodeKubernetesObject(after)];
  if (old === undefined || now === undefined) throw new Error('no objects');
  return describeObjectDiff(old, now);
}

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
      'metadata.name: web',
      'metadata.namespace: default',
      'metadata.created: 2023-11-14T22:13:20.000Z',
      'metadata.labels.app: web',
      'metadata.owners.ReplicaSet.kind: ReplicaSet',
      'metadata.owners.ReplicaSet.name: web-7d4b',
      'metadata.owners.ReplicaSet.controller: true',
      'spec.containers.main.name: main',
      'spec.containers.main.image: nginx:1.25',
      'spec.containers.proxy.name: proxy',
      'spec.containers.proxy.image: envoy',
      'spec.containers.proxy.resources.limits.cpu: 100m',
      'spec.nodeName: node-1',
      'status.phase: Running',
      'status.conditions.Ready.type: Ready',
      'status.conditions.Ready.status: True',
      'status.containerStatuses.main.name: main',
      'status.containerStatuses.main.ready: false',
      'status.containerStatuses.main.restartCount: 3',
    ]);
    expect(summarizeKubernetesValue(pod)).toBe('Pod, nginx:1.25 envoy, node-1, Running');
  });

  it('of another kind is shown by the numbers of its fields', () => {
    const object = stored('StorageClass', [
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
      'kind: StorageClass',
      'metadata.name: fast',
      '2: example.com/disk',
      '3.type.1: type',
      '3.type.2: ssd',
      '3.zone.1: zone',
      '3.zone.2: a',
      '5: 7',
      '9: 3 bytes',
    ]);
  });

  it('says what changed, and when only if nothing else did', () => {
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
    expect(changeOf(service(80, 'None'), service(81, 'ClientIP'))).toBe(
      'ports.http.port: 80 -> 81, sessionAffinity: None -> ClientIP',
    );
    const lease = (second: number): Uint8Array =>
      stored('Lease', [
        [
          2,
          [
            [1, 'node-1'],
            [4, [[1, second]]],
          ],
        ],
      ]);
    expect(changeOf(lease(1_700_000_000), lease(1_700_000_010))).toBe(
      'renewTime: 2023-11-14T22:13:20.000Z -> 2023-11-14T22:13:30.000Z',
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
      'data.app.conf:',
      '  a = 1',
      '  b = 2',
    ]);
  });

  it('that is encrypted is said to be', () => {
    const value = concatBytes([encodeUtf8('k8s:enc:aescbc:v1:key1:'), Uint8Array.of(1, 200, 3)]);
    expect(summarizeKubernetesValue(value)).toBe('encrypted by Kubernetes, aescbc:v1:key1');
  });

  it('that is nested without end does not break anything', () => {
    let bytes = encodeUtf8('end');
    for (let depth = 0; depth < 5_000; depth++) bytes = message([[1, bytes]]);
    const object = concatBytes([
      encodeUtf8('k8s\0'),
      message([
        [1, [[2, 'Pod']]],
        [2, bytes],
      ]),
    ]);
    expect(formatKubernetesValue(object)).toMatch(/bytes$/);
  });
});

it.each(['constructor', '__proto__', 'valueOf', 'toString'])('the kind %s is like any other unknown kind', (kind) => {
  const value = stored(kind, [[1, META]]);
  expect(summarizeKubernetesValue(value)).toBe(kind);
  expect(findKubernetesWriteTimeMs(value)).toBeUndefined();
  expect(decodeKubernetesObject(value)?.valuesByPath).toEqual(
    decodeKubernetesObject(stored('Widget', [[1, META]]))?.valuesByPath,
  );
});
