// Advice for the distributions of Kubernetes that manage etcd themselves: k3s, RKE2 and OpenShift. No test runs them,
// so it has no commands to paste. It names the file, the known traps and the vendor's procedure.

import type { AdviceContext } from './context.ts';

/** Each procedure is a list of shell commands and comments. */
export interface Procedures {
  /** Adds the member again with an empty data directory, so that it copies the data from the others. */
  readonly rejoin: readonly string[];
  /** Bootstraps a new cluster from the member's database or, if `restoresBackup`, from a backup. */
  readonly restore: readonly string[];
  readonly restoresBackup: boolean;
  /** Lets etcd rebuild its database from its log. Undefined where an operator manages the member's files. */
  readonly rebuild?: readonly string[];
  /** Makes an intact member the only one of its cluster. */
  readonly continueAlone: readonly string[];
  /** Bootstraps a cluster of this member alone from its database. Undefined where a distribution manages etcd. */
  readonly restoreAlone?: readonly string[];
}

type RancherKind = 'k3s' | 'rke2';

const RANCHER_MANUALS = {
  k3s: '"k3s etcd-snapshot" in the k3s documentation',
  rke2: '"Backup and Restore" in the RKE2 documentation',
} as const;

export function buildRancherProcedures({ database, dataDirectory }: AdviceContext, kind: RancherKind): Procedures {
  const restoresBackup = database?.isReadable !== true;
  const stopNote =
    kind === 'rke2'
      ? ['# etcd keeps running after rke2-server stops. rke2-killall.sh stops it, and all pods of this node.']
      : [];
  const restore = restoresBackup
    ? describeRancherRestore(kind, `$BACKUP (rescued.db, or a file in /var/lib/rancher/${kind}/server/db/snapshots)`)
    : [
        `# Stop etcd, and copy ${dataDirectory}/member/snap/db. ${kind} needs a hash at the end of the copy: append the output of openssl dgst -sha256 -binary.`,
        ...describeRancherRestore(kind, 'that copy'),
      ];
  return {
    rejoin: [
      `# Stop ${kind}, delete this node from Kubernetes, and move ${dataDirectory} aside. Then join it as a new server, as the ${kind} documentation describes.`,
      `# "server:" in /etc/rancher/${kind}/config.yaml must name another server, or this one starts an empty cluster.`,
      ...stopNote,
    ],
    restore: [...restore, ...stopNote],
    restoresBackup,
    rebuild: [`# Stop ${kind}, move ${dataDirectory}/member/snap aside, and start it again.`, ...stopNote],
    continueAlone: [
      `# Stop all servers, and keep a copy of ${dataDirectory}. Then use --cluster-reset without a snapshot: see ${RANCHER_MANUALS[kind]}.`,
      warnOfServerSetting(kind),
      ...stopNote,
    ],
  };
}

export function describeRancherRestore(kind: RancherKind, file: string): readonly string[] {
  return [
    `# Follow ${RANCHER_MANUALS[kind]}, with ${file} as --cluster-reset-restore-path.`,
    warnOfServerSetting(kind),
    '# If snapshots go to S3, a local file needs --etcd-s3=false.',
  ];
}

function warnOfServerSetting(kind: RancherKind): string {
  return `# ${kind} refuses the reset while "server:" is set in /etc/rancher/${kind}/config.yaml.`;
}

export function buildOpenShiftProcedures({ dataDirectory }: AdviceContext): Procedures {
  return {
    rejoin: [
      '# Follow "Replacing an unhealthy etcd member" in the OpenShift manual: its operator manages the members.',
    ],
    restore: [
      '# Follow "Restoring to a previous cluster state" in the OpenShift manual. It needs a directory that cluster-backup.sh wrote, not a single file.',
    ],
    restoresBackup: true,
    continueAlone: [
      `# Keep a copy of ${dataDirectory}/member, and stop etcd on the other hosts. Then follow the OpenShift manual on quorum-restore.sh, which requires 4.18 or later.`,
    ],
  };
}
