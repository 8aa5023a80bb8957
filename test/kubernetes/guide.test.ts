// Follows the guides on three real kubelets, under writes. Each test starts from the cluster that the last one left.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';
import type { ClusterOverview, ProblemCode } from '../../src/operate/health/overview.ts';
import { LAST_RELEASE, LAST_RELEASE_COMMIT } from '../support/old-release.ts';
import { Operator, readBlock, waitUntil } from './operator.ts';

const NODES = 'pods -l app.kubernetes.io/name=raft';
const BACKUP = 'pods -l app.kubernetes.io/name=raft-backup';
const OLD_IMAGE = `localhost/raft:${LAST_RELEASE}`;
const HOSTS = ['host-1', 'host-2', 'host-3'];
const REPLACE = 'Replace a host or a volume';
const RECOVER = 'Recover from a lost majority';
/** All hosts share one machine's cores and disk. */
const BUSY_HOST_PROBLEMS: readonly ProblemCode[] = ['starved', 'slow-disk', 'slow-network', 'frequent-elections'];

/** Writes through the clients' Service, and remembers what was acknowledged. */
class Writer {
  readonly #acknowledged: string[] = [];
  readonly #operator: Operator;
  #sentCount = 0;
  #isStopped = true;
  #writing: Promise<void> | undefined;

  constructor(operator: Operator) {
    this.#operator = operator;
  }

  start(): void {
    this.#isStopped = false;
    this.#writing ??= this.#write();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#writing;
    this.#writing = undefined;
  }

  /** Checks that the cluster accepts writes, and has all that it has ever acknowledged. */
  async check(): Promise<void> {
    this.start();
    const goal = this.#acknowledged.length + 10;
    await waitUntil('writes succeed', async () => this.#acknowledged.length >= goal);
    const expected = [...this.#acknowledged];
    using client = this.#connect(60_000);
    const found = await client.list('written/');
    expect(expected.filter((key) => found.get(key) !== key)).toEqual([]);
    process.stdout.write(`All ${expected.length} acknowledged writes are there.\n`);
  }

  #connect(timeoutMs: number) {
    const credentials = new Credentials([join(this.#operator.directory, 'tls/admin.pem')]);
    return createClient({ servers: ['https://raft-client.raft.svc:7600'], credentials, timeoutMs });
  }

  async #write(): Promise<void> {
    using client = this.#connect(5_000);
    for (; !this.#isStopped; await sleep(100)) {
      const key = `written/${this.#sentCount++}`;
      try {
        await client.put(key, key);
        this.#acknowledged.push(key);
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
      }
    }
  }
}

function createInstallation() {
  const operator = new Operator();
  const writer = new Writer(operator);
  const listNodes = async (path: string) => (await operator.readField(NODES, `.items[*].${path}`)).split(' ');

  async function expectHealthy(voterCount = 3): Promise<void> {
    await waitUntil(`${voterCount} voters are healthy`, async () => {
      await operator.read(`kubectl wait --for=condition=ready --timeout=1m ${NODES}`);
      const { nodes, problems }: ClusterOverview = JSON.parse(
        await operator.read('kubectl exec raft-0 -- raft status --json'),
      );
      const problem = problems.find(({ code }) => !BUSY_HOST_PROBLEMS.includes(code));
      if (problem !== undefined) throw new Error(problem.message);
      return nodes.filter(({ part }) => part === 'voter').length === voterCount;
    });
    await writer.check();
  }

  /** A recovery keeps only what its survivor has, and a follower can be a moment behind. */
  async function replicateAllWrites(pod: string): Promise<void> {
    await writer.stop();
    const key = `replicated/${Date.now()}`;
    await operator.read(`kubectl exec ${pod} -- raft kv put ${key} yes`);
    const read = `kubectl exec ${pod} -- raft kv get ${key} --stale --server https://${pod}.raft:7600`;
    await waitUntil(`${pod} has all writes`, () => operator.read(read));
  }

  /** Follows the guide up to the step for the backup. */
  async function recover(expectedClaim: string): Promise<void> {
    const command = (await operator.follow(RECOVER, 0)).split('\n').at(-1) ?? '';
    expect(command).toBe(`  deploy/kubernetes/recover/run apply ${expectedClaim}`);
    await operator.run(command);
  }

  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    await operator.run('kubectl get nodes,pods,pvc -o wide; kubectl logs -l app.kubernetes.io/name --prefix --tail 30');
  });
  afterAll(() => writer.stop());
  return { operator, writer, listNodes, expectHealthy, replicateAllWrites, recover };
}

describe('an installation of the last release with the plain manifests', () => {
  const { operator, writer, listNodes, expectHealthy, replicateAllWrites, recover } = createInstallation();

  it('installs on two hosts', async () => {
    await operator.run(
      `git -C "$ROOT" archive --prefix=old/ ${LAST_RELEASE_COMMIT} deploy | tar -x; kubectl cordon host-3`,
    );
    operator.manifests = 'old/deploy/kubernetes';
    await operator.follow('Install');
    await expectHealthy();
  });

  it('rolls out this version after another tool has applied it', async () => {
    operator.manifests = 'deploy/kubernetes';
    await operator.run('kubectl apply --server-side --force-conflicts --field-manager other-tool -k "$manifests"');
    expect(await listNodes('spec.containers[0].image')).toEqual(Array(3).fill(OLD_IMAGE));
    await operator.follow('upgrade.md#With Argo CD or Flux');
    expect(await listNodes('spec.containers[0].image')).not.toContain(OLD_IMAGE);
    await expectHealthy();
  });

  it('grows to five nodes', async () => {
    await operator.follow('Scale', 0);
    await expectHealthy(5);
  });

  it('recovers from the newer of two claims, although all initial members are empty', async () => {
    await operator.run('kubectl exec raft-0 -- raft config remove 4');
    await writer.check();
    await replicateAllWrites('raft-4');
    await operator.run('kubectl scale statefulset/raft --replicas 0; kubectl delete pvc/data-raft-{0,1,2}');
    await recover('data-raft-4');
    await operator.follow(RECOVER, 2);
    await operator.follow(RECOVER, 3);
    await expectHealthy(5);
  });

  it('shrinks to three nodes', async () => {
    await operator.follow('Scale', 1);
    await expectHealthy();
  });

  it('moves to the production overlay, from local volumes on two hosts', async () => {
    await operator.run('kubectl uncordon host-3');
    async function replacePendingPod(): Promise<void> {
      const path = '.items[?(@.status.conditions[0].reason=="Unschedulable")].metadata.name';
      const pod = await waitUntil('a pod has no host', async () => (await operator.readField(NODES, path)) || false);
      await operator.follow(REPLACE, 1, pod);
    }
    await Promise.all([operator.follow('Move to the production overlay'), replacePendingPod()]);
    await expectHealthy();
    expect((await listNodes('spec.nodeName')).sort()).toEqual(HOSTS);
    await expect(operator.run('deploy/kubernetes/rollout')).rejects.toThrow('the plain manifests would undo');
  });
});

describe('a production installation', () => {
  const { operator, writer, listNodes, expectHealthy, replicateAllWrites, recover } = createInstallation();
  operator.manifests = 'deploy/kubernetes-production';
  const findPodOn = async (host: string) => `raft-${(await listNodes('spec.nodeName')).indexOf(host)}`;
  const findBackupHost = () => operator.readField(BACKUP, '.items[0].spec.nodeName');

  async function expectThreeHosts(): Promise<void> {
    await expectHealthy();
    expect((await listNodes('spec.nodeName')).sort()).toEqual(HOSTS);
  }

  async function waitForUnschedulable(pod: string): Promise<void> {
    const readReason = () => operator.readField(`pod/${pod}`, '.status.conditions[0].reason');
    await waitUntil(`${pod} has no host`, async () => (await readReason()) === 'Unschedulable');
  }

  async function waitForAdvice(pod: string, section: string): Promise<void> {
    const status = `kubectl exec ${pod} -- raft status || true`;
    const link = `containers.md#${section.toLowerCase().replaceAll(' ', '-')}`;
    await waitUntil(`status points to "${section}"`, async () => (await operator.read(status)).includes(link));
    expect(await operator.run(status)).not.toMatch(/journalctl|systemctl|kill |node rejoin/);
  }

  it('installs', async () => {
    await operator.run('kubectl delete --ignore-not-found namespace/raft');
    await operator.follow('Install');
    await expectThreeHosts();
  });

  it('refuses to recover while the nodes run', async () => {
    await expect(operator.run('deploy/kubernetes/recover/run apply data-raft-0')).rejects.toThrow('not stopped');
  });

  it('updates the Secret, keeps its other keys, and copies no key into an annotation', async () => {
    await operator.run(`kubectl patch secret/raft-tls --patch '{"stringData":{"deny":"batch-job"}}'`);
    const before = JSON.parse(await operator.readField('secret/raft-tls', '.data'));
    await operator.follow('Update the Secret');
    const { data, metadata } = JSON.parse(await operator.read('kubectl get secret/raft-tls -o json'));
    expect(Object.keys(before).filter((key) => data[key] === before[key])).toEqual(['deny']);
    expect(metadata.annotations).toBeUndefined();
  });

  it('survives the loss of all pods, and advises no new address', async () => {
    const oldUids = await listNodes('metadata.uid');
    await operator.run(`kubectl delete ${NODES} --wait=false`);
    await waitUntil('all pods are new', async () =>
      (await listNodes('metadata.uid')).every((uid) => !oldUids.includes(uid)),
    );
    await expectThreeHosts();
    const logs = await operator.run('kubectl logs -l app.kubernetes.io/name=raft --prefix --tail 100');
    expect(logs).not.toMatch(/config add|--moved/);
  });

  it('serves during a drain, and refuses a second one', async () => {
    const pod = await findPodOn('host-1');
    await operator.follow('Drain a host', 0, 'host-1');
    await waitForUnschedulable(pod);
    const second = operator.run('kubectl drain host-2 --delete-emptydir-data --timeout 3s');
    await expect(second).rejects.toThrow('disruption budget');
    await writer.check();
    await operator.run('kubectl uncordon host-1 host-2');
    await expectThreeHosts();
  });

  it('replaces a dead host that also had the backup, and waits for a third host', async () => {
    const host = await findBackupHost();
    const pod = await findPodOn(host);
    await operator.switchHost(host, 'off');
    await waitForAdvice(pod === 'raft-0' ? 'raft-1' : 'raft-0', REPLACE);
    await operator.follow(REPLACE, 0, host);
    await waitForUnschedulable(pod);
    await operator.follow(REPLACE, 1, pod);
    await operator.follow(REPLACE, 2);
    await waitForUnschedulable(pod);
    await writer.check();
    await operator.switchHost(host, 'on');
    await operator.run('kubectl rollout status deployment/raft-backup');
    await expectThreeHosts();
  });

  it('recovers from two lost claims, after a wrong choice and an interruption', async () => {
    await replicateAllWrites('raft-2');
    await operator.run('kubectl delete pvc/data-raft-{0,1} pod/raft-{0,1} --wait=false');
    await waitForAdvice('raft-2', RECOVER);
    const apply = 'deploy/kubernetes/recover/run apply';
    expect(await operator.follow(RECOVER, 0)).toContain(`${apply} data-raft-2`);
    await expect(operator.run(`${apply} data-raft-0`)).rejects.toThrow('Nothing was changed.');
    const interrupted = `${apply} data-raft-2 & kubectl wait --for=create --timeout=5m pod/raft-2; kill $!; wait $!`;
    await expect(operator.run(interrupted)).rejects.toThrow('Do not scale up');
    await expect(operator.follow(RECOVER, 0)).rejects.toThrow(`Finish it:\n  ${apply} data-raft-2`);
    await operator.run(`${apply} data-raft-2`);
    await operator.follow(RECOVER, 2);
    await operator.follow(RECOVER, 3);
    await expectThreeHosts();
  });

  it('recovers from two dead hosts, which return without forming a second cluster', async () => {
    const host = await findBackupHost();
    const [survivor, deadHosts] = [await findPodOn(host), HOSTS.filter((each) => each !== host)];
    const otherClaims = `pvc -l app.kubernetes.io/name=raft --field-selector metadata.name!=data-${survivor}`;
    const oldVolumes = await operator.readField(otherClaims, '.items[*].spec.volumeName');
    await replicateAllWrites(survivor);
    for (const each of deadHosts) await operator.switchHost(each, 'off');
    await waitForAdvice(survivor, RECOVER);
    for (const each of deadHosts) await operator.follow(REPLACE, 0, each);
    await recover(`data-${survivor}`);
    await operator.follow(RECOVER, 2);
    await writer.check();
    for (const each of deadHosts) await operator.switchHost(each, 'on');
    await operator.follow(RECOVER, 3);
    await expectThreeHosts();
    expect(await operator.readField(`pv ${oldVolumes}`, '.items[*].status.phase')).toBe('Released Released');
  });

  it('restores a copy of the backup', async () => {
    await writer.stop();
    await operator.run('kubectl exec raft-0 -- raft kv put last-write yes');
    const dump = 'kubectl exec deployment/raft-backup -- raft log dump /backup/1 --grep last-write';
    await waitUntil('the backup has all writes', async () => (await operator.read(dump)).includes('"checksum"'));
    await operator.follow('Copy the backup');
    await operator.run('kubectl exec raft-0 -- raft kv delete last-write');
    await operator.follow('Restore', 0);
    await operator.follow('Restore', 1, await operator.read('ls backup-*.tar'));
    await operator.follow('Restore', 2);
    await operator.follow('Restore', 3);
    expect(await operator.run('kubectl logs job/raft-restore')).not.toMatch(/tls init|node run/);
    await operator.follow('Restore', 4);
    await operator.run('kubectl rollout status deployment/raft-backup');
    await expectThreeHosts();
    expect(await operator.read('kubectl exec raft-0 -- raft kv get last-write')).toBe('yes');
  });

  it('restores a snapshot file', async () => {
    await writer.stop();
    await operator.run('kubectl exec raft-0 -- raft snapshot save - > backup.snapshot');
    await operator.run('kubectl exec raft-0 -- raft kv delete last-write');
    await operator.follow('Restore', 0);
    await operator.follow('Restore a snapshot file');
    await operator.run(readBlock('Restore', 3).replace(/.*\n/, ''));
    await operator.follow('Restore', 4);
    await expectThreeHosts();
    expect(await operator.read('kubectl exec raft-0 -- raft kv get last-write')).toBe('yes');
  });
});
