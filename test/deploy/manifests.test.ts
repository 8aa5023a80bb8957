import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { STOP_GRACE_MS } from '../../src/operate/local/stop-nodes.ts';
import { commands, problemOf } from '../support/calls.ts';

const DEPLOY = join(import.meta.dirname, '../../deploy');

function readDeployFile(...path: string[]): string {
  return readFileSync(join(DEPLOY, ...path), 'utf8');
}

function readKustomization(directory: string) {
  const kustomization = parse(readDeployFile(directory, 'kustomization.yaml'));
  const files: string[] = kustomization.resources;
  const documents = files.flatMap((file) => [...parseAllDocuments(readDeployFile(directory, file))]);
  return { ...kustomization, objects: documents.map((document) => document.toJS()) };
}

const base = readKustomization('kubernetes');
const restore = readKustomization('kubernetes/restore');
const verify = readKustomization('kubernetes/verify');
const recover = readKustomization('kubernetes/recover');

function getObject(kind: string, name: string) {
  const found = [base, restore, verify, recover]
    .flatMap(({ objects }) => objects)
    .find((each) => each.kind === kind && each.metadata.name === name);
  if (found === undefined) throw new Error(`The manifests have no ${kind} ${name}.`);
  return found;
}

interface PodSpec {
  readonly containers: readonly { readonly name: string; readonly volumeMounts?: unknown }[];
  readonly initContainers?: PodSpec['containers'];
  readonly volumes?: unknown;
}

/** Searches at any depth, because each kind of workload nests its pod differently. */
function findPods(value: unknown): PodSpec[] {
  if (typeof value !== 'object' || value === null) return [];
  return 'containers' in value ? [value as PodSpec] : Object.values(value).flatMap(findPods);
}

function getVariables(container: { env: { name: string; value: string }[] }): Record<string, string> {
  return Object.fromEntries(container.env.map(({ name, value }) => [name, value]));
}

function findUnknownVariables(variables: object): string[] {
  const flags = Object.keys(commands.find(({ id }) => id === 'node:run')?.flags ?? {});
  const known = flags.map((flag) => `RAFT_NODE_${flag.toUpperCase().replaceAll('-', '_')}`);
  return Object.keys(variables).filter((name) => name.startsWith('RAFT_NODE_') && !known.includes(name));
}

/** The value of `--peers` that agrees with the identities which nodes take from these host names. */
function formatPeers(hosts: readonly string[], advertise = ''): string {
  return hosts.map((host, ordinal) => `${ordinal + 1}=${advertise.replace('{hostname}', host)}`).join();
}

describe('the Kubernetes manifests', () => {
  const statefulSet = getObject('StatefulSet', 'raft').spec;
  const backup = getObject('Deployment', 'raft-backup').spec;
  const job = getObject('Job', 'raft-restore').spec;
  const verifyJob = getObject('Job', 'raft-verify').spec;
  const recoverJob = getObject('Job', 'raft-recover').spec;
  const [node] = statefulSet.template.spec.containers;
  const variables = getVariables(node);

  it('set only variables that are flags of raft node run', () => {
    expect(findUnknownVariables(variables)).toEqual([]);
  });

  it('start all pods at once, and give them names before they are ready', () => {
    expect(statefulSet.podManagementPolicy).toBe('Parallel');
    const headless = getObject('Service', statefulSet.serviceName).spec;
    expect(headless).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true });
    expect(getObject('Service', 'raft-client').spec.publishNotReadyAddresses).toBeUndefined();
  });

  it('agree on addresses and ports', () => {
    const [{ name, containerPort }] = node.ports;
    expect(variables).toMatchObject({
      RAFT_NODE_LISTEN: `0.0.0.0:${containerPort}`,
      RAFT_NODE_ADVERTISE: `https://{hostname}.${statefulSet.serviceName}:${containerPort}`,
      RAFT_NODE_JOIN: `https://${statefulSet.serviceName}:${containerPort}`,
      RAFT_NODE_PEERS: formatPeers(['raft-0', 'raft-1', 'raft-2'], variables.RAFT_NODE_ADVERTISE),
    });
    for (const service of ['raft', 'raft-client'])
      expect(getObject('Service', service).spec.ports).toMatchObject([{ port: containerPort, targetPort: name }]);
  });

  it('probe with TLS, and do not restart a node that waits for the others', () => {
    const port = node.ports[0].name;
    expect(node.startupProbe.httpGet).toEqual({ path: '/livez', port, scheme: 'HTTPS' });
    expect(node.livenessProbe.httpGet).toEqual({ path: '/livez', port, scheme: 'HTTPS' });
    expect(node.readinessProbe.httpGet).toEqual({ path: '/readyz', port, scheme: 'HTTPS' });
  });

  it('select the nodes, and not the backup', () => {
    const { labels } = statefulSet.template.metadata;
    expect(getObject('Service', 'raft').spec.selector).toEqual(labels);
    expect(getObject('Service', 'raft-client').spec.selector).toEqual(labels);
    expect(getObject('PodDisruptionBudget', 'raft').spec.selector.matchLabels).toEqual(labels);
    for (const other of [backup, job, verifyJob, recoverJob])
      expect(other.template.metadata.labels).not.toMatchObject(labels);
  });

  it('restore from where the backup writes, to where the first node reads', () => {
    const [{ command, volumeMounts }] = job.template.spec.containers;
    const getFlag = (flag: string) => command[command.indexOf(flag) + 1];
    expect(command[3]).toBe(backup.template.spec.containers[0].command[2]);
    expect(getFlag('--peers')).toBe(formatPeers(['raft-0'], variables.RAFT_NODE_ADVERTISE));
    const { mountPath, subPath } = volumeMounts[1];
    expect(mountPath).toBe(`${getFlag('--output')}/node-1`);
    expect(variables.RAFT_NODE_DATA_DIR).toBe(`${node.volumeMounts[0].mountPath}/${subPath}`);
    const [claim] = statefulSet.volumeClaimTemplates;
    expect(getObject('PersistentVolumeClaim', `${claim.metadata.name}-raft-0`).spec).toEqual(claim.spec);
    expect(restore).toMatchObject({ namespace: base.namespace, images: base.images });
  });

  it('verify the directory that the backup writes, with the same image', () => {
    expect(verifyJob.template.spec.containers[0].command[3]).toBe(backup.template.spec.containers[0].command[2]);
    expect(verify).toMatchObject({ namespace: base.namespace, images: base.images });
  });

  it('recover the directory that a node writes, as its user and with the same image', () => {
    const { containers, securityContext } = recoverJob.template.spec;
    expect(containers[0].volumeMounts).toContainEqual(node.volumeMounts[0]);
    expect(readDeployFile('kubernetes/recover/run')).toContain(`"${variables.RAFT_NODE_DATA_DIR}"`);
    expect(securityContext).toEqual(statefulSet.template.spec.securityContext);
    expect(recover).toMatchObject({ namespace: base.namespace, images: base.images });
  });

  it('require a host for each node only in production', () => {
    const { affinity } = parse(readDeployFile('kubernetes-production/separate-hosts.yaml')).spec.template.spec;
    expect(affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution).toEqual([
      { topologyKey: 'kubernetes.io/hostname', labelSelector: statefulSet.selector },
    ]);
    expect(JSON.stringify(statefulSet)).not.toMatch(/DoNotSchedule|requiredDuringScheduling/);
  });

  it("pin the image to the package's version, which the guide builds", () => {
    const { version } = JSON.parse(readDeployFile('../package.json'));
    expect(base.images).toEqual([{ name: 'raft', newName: 'localhost/raft', newTag: version }]);
    expect(readDeployFile('../docs/guides/containers.md')).toContain(`--tag localhost/raft:${version} `);
  });

  describe.each(
    Object.entries({ node: statefulSet, backup, restore: job, verification: verifyJob, recovery: recoverJob }),
  )('the pod of the %s', (_, workload) => {
    const pod = workload.template.spec;
    const [container] = pod.containers;

    it('runs a command that exists', () => {
      expect(container.command[0]).toBe('raft');
      expect(
        problemOf([...container.command.slice(1), ...(container.args ?? [])].join(' '), 'mentioned'),
      ).toBeUndefined();
    });

    it('is restricted, with a read-only root', () => {
      expect(pod).toMatchObject({
        enableServiceLinks: false,
        securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
      });
      expect(container.securityContext).toEqual({
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ['ALL'] },
      });
      expect(readDeployFile('Dockerfile')).toContain(`USER ${pod.securityContext.runAsUser}:`);
    });

    it("has a node's heap, and as much memory again for buffers", () => {
      const options = getVariables(container).NODE_OPTIONS;
      expect(options).toBe(variables.NODE_OPTIONS);
      const heapGibibytes = Number(options?.split('=')[1]) / 1024;
      expect(container.resources.limits.memory).toBe(`${2 * heapGibibytes}Gi`);
    });
  });
});

it('every container of every pod has a /tmp that takes no memory and has no limit to be evicted for', () => {
  const pods = readdirSync(join(DEPLOY, 'kubernetes'), { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.ya?ml$/.test(file))
    .flatMap((file) => [...parseAllDocuments(readDeployFile('kubernetes', file))])
    .flatMap((document) => findPods(document.toJS()));
  expect(pods.length).toBeGreaterThanOrEqual(6);
  for (const { containers, initContainers = [], volumes } of pods)
    for (const { name, volumeMounts } of [...containers, ...initContainers]) {
      expect(volumeMounts, name).toContainEqual({ name: 'tmp', mountPath: '/tmp' });
      expect(volumes, name).toContainEqual({ name: 'tmp', emptyDir: {} });
    }
});

it("the backup reader mounts the backup's volume, as its user and on its host", () => {
  const { spec } = parse(readDeployFile('kubernetes/backup-reader.yaml'));
  const backup = getObject('Deployment', 'raft-backup').spec.template;
  const [{ labelSelector }] = spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution;
  expect(labelSelector.matchLabels).toEqual(backup.metadata.labels);
  expect(backup.spec.securityContext).toMatchObject(spec.securityContext);
  expect(backup.spec.volumes).toContainEqual(spec.volumes[0]);
});

it("the backup writer can write to a new volume as the backup's user, without a backup pod", () => {
  const { spec } = parse(readDeployFile('kubernetes/backup-writer.yaml'));
  const backup = getObject('Deployment', 'raft-backup').spec.template.spec;
  const isNotTls = ({ name }: { name: string }) => name !== 'tls';
  expect(spec.affinity).toBeUndefined();
  expect(spec.securityContext).toEqual(backup.securityContext);
  expect(spec.containers[0].volumeMounts).toEqual(backup.containers[0].volumeMounts.filter(isNotTls));
  expect(spec.volumes).toEqual(backup.volumes.filter(isNotTls));
});

it('the guide syncs after the last copy or move in each of its steps', () => {
  const blocks = readDeployFile('../docs/guides/containers.md').match(/^```sh$.*?^```$/gms) ?? [];
  const lastWrites = blocks.flatMap((block) => block.match(/\b(cp|mv|tar) .*/g)?.slice(-1) ?? []);
  expect(lastWrites).not.toEqual([]);
  for (const line of lastWrites) expect(line).toContain('&& sync');
});

it('both shipped backups exit after an outage', () => {
  const [{ command }] = getObject('Deployment', 'raft-backup').spec.template.spec.containers;
  const unitCommand = /^ExecStart=\S+ raft (.*)/m.exec(readDeployFile('systemd/raft-backup.service'))?.[1] ?? '';
  expect(command).toContain('--max-outage');
  expect(unitCommand).toContain('--max-outage');
  expect(problemOf(unitCommand, 'complete')).toBeUndefined();
});

it('the image is built from sources alone', () => {
  const patterns = readDeployFile('../.dockerignore').match(/^[^#\n].*/gm) ?? [];
  expect(patterns[0]).toBe('*');
  expect(patterns).toContain('!src');
  expect(patterns.filter((pattern) => !existsSync(join(DEPLOY, '..', pattern.slice(1))))).toEqual([]);
  expect(readDeployFile('Dockerfile').split('FROM scratch')[1]).not.toMatch(/^COPY (?!--from=build)/m);
});

describe('the Compose file', () => {
  const { services } = parse(readDeployFile('compose.yaml'), { merge: true });
  const hosts = Object.keys(services);

  it.each(hosts)('runs %s as an initial member with its own volume', (host) => {
    const { hostname, environment, volumes } = services[host];
    expect(hostname).toBe(host);
    expect(findUnknownVariables(environment)).toEqual([]);
    expect(environment.RAFT_NODE_PEERS).toBe(formatPeers(hosts, environment.RAFT_NODE_ADVERTISE));
    expect(volumes).toEqual([`${host}:/var/lib/raft`]);
  });

  it.each(hosts)('gives %s a read-only root, and a /tmp of limited size', (host) => {
    expect(services[host].read_only).toBe(true);
    expect(services[host].tmpfs).toEqual([expect.stringMatching(/^\/tmp:size=[1-9]\d*[mg],mode=1777$/)]);
  });

  it.each(hosts)('gives %s as long to stop as raft cluster down does, and no long DNS lookup to wait for', (host) => {
    const seconds = Number(/^(\d+)s$/.exec(services[host].stop_grace_period)?.[1]);
    expect(seconds * 1000).toBeGreaterThanOrEqual(STOP_GRACE_MS);
    expect(services[host].dns_opt).toEqual(['timeout:1', 'attempts:1']);
  });

  it.each(hosts)('checks %s without a shell, and publishes it only on loopback', (host) => {
    const [kind, program, ...words] = services[host].healthcheck.test;
    expect([kind, program]).toEqual(['CMD', 'raft']);
    expect(problemOf(words.join(' '), 'complete')).toBeUndefined();
    expect(services[host].ports).toEqual([expect.stringMatching(/^127\.0\.0\.1:\d+:7600$/)]);
  });
});

it.each(['raft', 'raft-backup'])('the journal calls %s.service by its name, and not env', (name) => {
  expect(readDeployFile(`systemd/${name}.service`)).toContain(`\nSyslogIdentifier=${name}\n`);
});
