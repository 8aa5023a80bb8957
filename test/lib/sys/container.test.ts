import { afterEach, expect, it, vi } from 'vitest';
import { detectPod, suggestContainerStop } from '../../../src/lib/sys/container.ts';

afterEach(() => void vi.unstubAllEnvs());

it.each([
  ['raft-1.raft', 'raft-1'],
  ['my-db-12.my-db-headless', 'my-db-12'],
  ['raft-1.peers.prod.svc', 'raft-1'],
  ['raft-1.raft.raft.svc.cluster.local', 'raft-1'],
  ['raft-1', undefined],
  ['raft-1.internal', undefined],
  ['raft-1.raft.example.com', undefined],
  ['raft-client.raft.svc', undefined],
  ['127.0.0.1', undefined],
])('the pod at %s is %s, but only in Kubernetes', (host, pod) => {
  expect(detectPod(`https://${host}:7600`)).toBeUndefined();
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
  expect(detectPod(`https://${host}:7600`)).toBe(pod);
});

it("replaces kill for a container's main process, but not for a local node in a pod", () => {
  expect(suggestContainerStop({ pid: 1 })?.[0]).toContain('Stop its container');
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
  expect(suggestContainerStop({ pid: 1 })?.[0]).toContain('in a Job');
  expect(suggestContainerStop({ pid: 42, url: 'http://127.0.0.1:7600' })).toBeUndefined();
});
