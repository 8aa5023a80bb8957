// How to start, stop, replace and renew an etcd member in each kind of installation. A command for a member's host
// follows a sentence on the same line: pasted as it is on a healthy member's host, the line does nothing.

import {
  getParkedPath,
  INSTALLATIONS,
  type InstallationKind,
  RANCHER_UNITS,
} from '../../inspect/systems/etcd/installation.ts';

/** Each step is a clause that completes "On NAME, ". */
export interface InstallationAdvice {
  readonly processName: string;
  readonly dataDirectory: string;
  readonly start: string;
  readonly stop: string;
  readonly renewCertificates: string;
  /** How a removed member joins again with an empty data directory. */
  readonly join: string;
  /** Whether the installation runs `member add` by itself. */
  readonly addsMembers?: boolean;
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
    const unit = RANCHER_UNITS[kind];
    return {
      processName: kind === 'k3s' ? 'k3s-server' : 'etcd',
      dataDirectory,
      start: `run: systemctl restart ${unit}`,
      // The static pods of RKE2 outlive its service.
      stop: kind === 'k3s' ? 'run: systemctl stop k3s' : 'run: rke2-killall.sh',
      renewCertificates: `run: systemctl stop ${unit} && ${kind} certificate rotate && systemctl start ${unit}`,
      addsMembers: true,
      join: `set "server" in /etc/rancher/${kind}/config.yaml to a healthy server, then run: systemctl start ${unit}`,
      raiseQuota: 'restart all servers with a larger --etcd-arg=quota-backend-bytes.',
    };
  }
  const moveOut = `mv ${manifest} ${getParkedPath(manifest)}`;
  const moveBack = `mv ${getParkedPath(manifest)} ${manifest}`;
  const staticPod = { ...SERVICE, dataDirectory, stop: `stop the static pod: ${moveOut}` };
  if (kind === 'openshift')
    return {
      ...staticPod,
      start: 'check the kubelet. The etcd operator manages the pod, and shows its state: oc describe co etcd',
      renewCertificates:
        'do not change any files. The etcd operator renews certificates. Check its status: oc describe co etcd',
      addsMembers: true,
      join: 'follow "Replacing an unhealthy etcd member" in the OpenShift documentation.',
      raiseQuota: 'raise the quota in the settings of the etcd operator: oc edit etcd/cluster',
    };
  const renewCommands = ['server', 'peer', 'healthcheck-client'].map((name) => `kubeadm certs renew etcd-${name}`);
  return {
    ...staticPod,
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
