// How to start, stop, replace and renew an etcd member in each kind of installation. A command for a member's host
// follows a sentence on the same line: pasted as it is on a healthy member's host, the line does nothing.

import { getParkedPath, INSTALLATIONS, type InstallationKind } from '../startup/installation.ts';

/** Each step is a clause that completes "On NAME, ". */
export interface InstallationAdvice {
  readonly processName: string;
  readonly dataDirectory: string;
  readonly start: string;
  readonly stop: string;
  readonly renewCertificates: string;
  /** How a removed member joins again with an empty data directory. */
  readonly join: string;
  /** Whether the installation removes and adds members by itself. `join` is then the whole replacement. */
  readonly managesMembers?: boolean;
  /** A clause that completes "If the keys themselves need that much space, ". */
  readonly raiseQuota: string;
}

const SERVICE: InstallationAdvice = {
  processName: 'etcd',
  dataDirectory: 'DIR',
  start: 'start etcd again.',
  stop: 'stop etcd.',
  renewCertificates: 'renew the certificate and replace its file: etcd reads it again for each connection.',
  join: 'start etcd with the settings that member add prints.',
  raiseQuota: 'start all members with a larger --quota-backend-bytes.',
};

export function getInstallationAdvice(kind: InstallationKind = 'service'): InstallationAdvice {
  if (kind === 'service') return SERVICE;
  const { dataDirectory = 'DIR', manifest = '' } = INSTALLATIONS.find((each) => each.kind === kind) ?? {};
  if (kind === 'k3s' || kind === 'rke2') {
    const unit = kind === 'k3s' ? 'k3s' : 'rke2-server';
    return {
      processName: kind === 'k3s' ? 'k3s-server' : 'etcd',
      dataDirectory,
      start: `run: systemctl restart ${unit}`,
      stop: kind === 'k3s' ? 'stop k3s.' : 'stop rke2-server and its etcd pod, which outlives the service.',
      renewCertificates: `rotate the certificates, as the ${kind} documentation describes.`,
      managesMembers: true,
      join: `delete the node from Kubernetes, move ${dataDirectory} aside, and join it as a new server, as the ${kind} documentation describes. "server:" in /etc/rancher/${kind}/config.yaml must name a healthy server.`,
      raiseQuota: 'restart all servers with a larger --etcd-arg=quota-backend-bytes.',
    };
  }
  const moveOut = `mv ${manifest} ${getParkedPath(manifest)}`;
  const moveBack = `mv ${getParkedPath(manifest)} ${manifest}`;
  if (kind === 'openshift')
    return {
      ...SERVICE,
      dataDirectory,
      start: 'check the kubelet. The etcd operator manages the pod, and shows its state: oc describe co etcd',
      renewCertificates:
        'do not change any files. The etcd operator renews certificates. Check its status: oc describe co etcd',
      managesMembers: true,
      join: 'follow "Replacing an unhealthy etcd member" in the OpenShift documentation.',
      raiseQuota: 'raise the quota in the settings of the etcd operator: oc edit etcd/cluster',
    };
  const renewCommands = ['server', 'peer', 'healthcheck-client'].map((name) => `kubeadm certs renew etcd-${name}`);
  return {
    ...SERVICE,
    dataDirectory,
    stop: `stop the static pod: ${moveOut}`,
    // The kubelet checks its manifests every 20 seconds.
    start: `restart the static pod: ${moveOut} && sleep 20 && ${moveBack}`,
    renewCertificates: `run: ${renewCommands.join(' && ')}`,
    join: `give the manifest the --initial-cluster that member add prints and --initial-cluster-state=existing, then run: ${moveBack}`,
    raiseQuota: `set a larger --quota-backend-bytes in ${manifest}, one host at a time.`,
  };
}

export function formatStep(memberNames: string, step: string): string {
  return `On ${memberNames}, ${step}`;
}
