// The recovery procedures of the distributions of Kubernetes that manage etcd themselves: k3s, RKE2 and OpenShift.

import { quoteOrRequire, quoteShellArg, requireVariable } from '../../../../lib/text/quote.ts';
import { RANCHER_UNITS } from '../installation.ts';
import {
  type AdviceContext,
  chainAfterChecks,
  chainCommands,
  formatAwaitExit,
  formatMoveStateAside,
} from './context.ts';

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

export function buildRancherProcedures(context: AdviceContext, kind: 'k3s' | 'rke2', root: string): Procedures {
  const { database, self, dataDirectory, oldDirectory } = context;
  const service = RANCHER_UNITS[kind];
  const stop = [`systemctl stop ${service}`, ...(kind === 'rke2' ? ['rke2-killall.sh'] : [])];
  const whileStopped = (commands: readonly string[]) => [
    ...(kind === 'rke2' ? ['# etcd outlives rke2-server. rke2-killall.sh stops it, and all pods of this node.'] : []),
    ...chainAfterChecks(context, [
      ...stop.map((line) => runBelow(root, line)),
      formatAwaitExit(dataDirectory),
      ...commands,
    ]),
  ];
  const start = runBelow(root, `systemctl start ${service}`);
  const reset = runBelow(root, `${kind} server --cluster-reset`);
  const databaseDirectory = `/var/lib/rancher/${kind}/server/db`;
  const stopOthers = `# First stop ${service} on the other servers. Afterwards, move away their ${databaseDirectory} and start them.`;
  const restoresBackup = database?.isReadable !== true;
  const copy = `${databaseDirectory}/state-${database?.consistentIndex}.db`;
  const backup = restoresBackup ? requireVariable('BACKUP', `a file in ${databaseDirectory}/snapshots`) : copy;
  // These programs restore only a backup, which is a database followed by its SHA-256.
  const file = `${dataDirectory}/member/snap/db`;
  const appendHash = `(cat ${file} && openssl dgst -sha256 -binary ${file}) > ${quoteShellArg(root + copy)}`;
  const directory = quoteShellArg(`${root}${databaseDirectory}/etcd`);
  // The name of a member is that of its node and a random suffix.
  const node = quoteOrRequire(self?.name?.replace(/-[0-9a-f]{8}$/, ''), 'NODE', 'the name of this node');
  return {
    rejoin: [
      '# kubectl must reach another server. Deleting the node removes its etcd member and its labels.',
      ...whileStopped([
        `kubectl delete node ${node} --ignore-not-found`,
        `mv -T ${directory} ${directory}-old-$(date +%s)`,
      ]),
      `# Set "server:" in /etc/rancher/${kind}/config.yaml to another server, or this one starts empty. Then: ${start}`,
    ],
    restore: [
      stopOthers,
      ...whileStopped([
        ...(restoresBackup ? [] : [appendHash]),
        `${reset} --cluster-reset-restore-path=${backup}`,
        start,
      ]),
    ],
    restoresBackup,
    rebuild: whileStopped([formatMoveStateAside(context), start]),
    continueAlone: [stopOthers, ...whileStopped([`cp -aT ${dataDirectory}/member ${oldDirectory}`, reset, start])],
  };
}

export function buildOpenShiftProcedures(context: AdviceContext, root: string): Procedures {
  const backup = requireVariable('BACKUP', 'a directory that cluster-backup.sh wrote');
  const saveFiles = `cp -aT ${context.dataDirectory}/member ${context.oldDirectory}`;
  return {
    rejoin: [
      '# Follow "Replacing an unhealthy etcd member" in the OpenShift manual: its operator manages the members.',
    ],
    restore: [
      '# "Restoring to a previous cluster state" in the OpenShift manual has the steps before and after this one.',
      runBelow(root, `/usr/local/bin/cluster-restore.sh ${backup}`),
    ],
    restoresBackup: true,
    continueAlone: [
      '# First stop etcd on the other hosts. The script requires OpenShift 4.18 or later.',
      ...chainCommands([saveFiles, runBelow(root, '/usr/local/bin/quorum-restore.sh')]),
    ],
  };
}

/** Makes a command act on the host that is mounted at `root`, and not on the one that has mounted it. */
function runBelow(root: string, command: string): string {
  return root === '' ? command : `chroot ${quoteShellArg(root)} ${command}`;
}
