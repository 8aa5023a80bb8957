// Builds the commands that replace or restore a broken etcd member. They can be pasted: none deletes a file, and a
// command that fails stops those that depend on it.

import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import { quoteOrRequire, quoteShellArg, requireVariable } from '../../../lib/text/quote.ts';
import type { EtcdDatabaseReport } from '../format/database.ts';
import { type AdviceContext, chainAfterChecks, discardIfStale, formatAwaitExit, formatEtcdctl } from './context.ts';
import {
  buildOpenShiftProcedures,
  buildRancherProcedures,
  describeRancherRestore,
  type Procedures,
} from './distributions.ts';
import { formatTlsFlags, getParkedPath } from './installation.ts';

/** Without these flags, a watcher reconnects at a revision that etcd has not reached, and silently misses writes. */
const BUMP_REVISION_FLAGS = ' --bump-revision 1000000000 --mark-compacted';

const OTHER_MEMBERS_NOTE =
  '# Do the same on each member, from the same file, with its name and URL from --initial-cluster.';

/** The etcdctl of 3.4 can restore too, but it leaves the old members in the database. */
const ETCDUTL_NOTE =
  '# etcd 3.4 has no etcdutl. Get it from a 3.5 release, 3.5.10 or later: https://github.com/etcd-io/etcd/releases';

const BUMP_REVISION_NOTE =
  '# --bump-revision needs etcdutl 3.5.10 or later. With an older one, omit it and --mark-compacted, and restart all clients that watch keys.';

const EARLIER_BUMP_NOTE =
  '# If the cluster was restored since this data was saved, add the --bump-revision of that restore to this one.';

/** `--force-new-cluster` cannot bump the revision, and a lost member may have served later ones. */
const WATCHERS_NOTE = '# Once etcd is serving, restart all clients that watch keys, or they can miss writes.';

/** A file does not show which user runs etcd, so this cannot be a command to paste. */
const OWNER_NOTE =
  '# If etcd has its own user, that user must own the new directories and be able to reach them. For the user etcd: chown -R etcd: restored.etcd';

const V2_KEYS_NOTE =
  '# A restore drops all keys of the v2 API, which Patroni can use with --enable-v2. They are only in the old log and .snap files.';

/** etcd ignores a restored `member/wal` if it has `--wal-dir`, and applies its old log to the restored database. */
const WAL_FLAG_NOTE = '# If etcd runs with --wal-dir, do not paste this. Run raft again with --wal-dir DIR.';

/** Otherwise the commands would move the member's real log into a scratch copy. */
const WAL_PAIR_NOTE =
  '# The data directory and --wal-dir must both be the ones that etcd uses. If either is a copy, do not paste this.';

const PURGE_NOTE = '# etcd may purge old log files during the rebuild. Keep a copy of them until it has succeeded.';

const NEW_WAL_NOTE =
  '# If etcd runs with --wal-dir, give this command and etcd a new --wal-dir. With its old log, etcd would apply writes twice.';

const ADD_MEMBERS_NOTE =
  '# Then add the other members one at a time: run etcdctl member add, and start each with an empty data directory. If member add fails, retry for ten seconds.';

const KEPT_LEARNERS_NOTE =
  '# Before 3.5.25 and 3.6.6, --force-new-cluster keeps learners. If etcdctl member list shows any, remove them with etcdctl member remove.';

/** A file's members, and so its token, are the same on every restore. */
const USED_TOKEN_NOTE =
  '# If an earlier restore used this token, choose a new one, or a member with the old data could join.';

/** Only a data directory shows which members are current. */
const FORMER_MEMBERS_NOTE =
  '# Check --name and --initial-cluster: before etcd 3.5.26, a database can list former members. Omit them, or the cluster may never elect a leader.';

const UNKNOWN_MEMBERS_NOTE =
  '# The members are not known. Add your --name, --initial-advertise-peer-urls and --initial-cluster, or the member will be "default" on localhost. Also add an --initial-cluster-token that this cluster has never used, or a member with the old data could join it.';

export function buildProcedures(context: AdviceContext): Procedures {
  const { installation, database, self, members, dataDirectory, walDirectory, oldDirectory, newDirectory } = context;
  if (installation?.kind === 'k3s' || installation?.kind === 'rke2')
    return buildRancherProcedures(context, installation.kind);
  if (installation?.kind === 'openshift') return buildOpenShiftProcedures(context);
  const manifest = installation?.manifest && `${installation.root}${installation.manifest}`;
  const { note, stop, start, join, force, afterForce } = manifest
    ? controlStaticPod(manifest, context)
    : controlService(context);
  const whileStopped = (commands: readonly string[]) => [
    walDirectory === undefined ? WAL_FLAG_NOTE : WAL_PAIR_NOTE,
    ...note,
    ...chainAfterChecks(context, [...stop, formatAwaitExit(dataDirectory, walDirectory), ...commands]),
  ];
  const { keepCopy, moveAside, install } = formatFileMoves(context);
  const others = members.filter((member) => member !== self);
  const etcdctl = formatEtcdctl(others, formatTlsFlags(installation));
  const { name, peerUrls } = quoteMember(self);
  const id = quoteOrRequire(self?.id, 'MEMBER_ID', 'the ID of this member in etcdctl member list');
  const restoresBackup = database?.isReadable !== true;
  const databasePath = context.databaseCopy ?? `${dataDirectory}/member/snap/db`;
  const file = restoresBackup ? requireVariable('BACKUP', 'the backup file') : `${databasePath} --skip-hash-check`;
  const restoreCluster = (newMembers: readonly ForeignMember[]) => [
    ...listVersionNotes(context.clusterVersion),
    ...(restoresBackup ? [EARLIER_BUMP_NOTE] : []),
    ...whileStopped([
      `etcdutl snapshot restore ${file}${BUMP_REVISION_FLAGS} --data-dir ${newDirectory} \\`,
      `  ${formatMemberFlags(self, newMembers, context.clusterId)}`,
      `chown -R --reference=${dataDirectory} ${newDirectory}`,
      ...install,
      ...start,
    ]),
  ];
  // The restore replaces `member/snap/db`. A member that restored the new file would bump the revision a second time.
  const otherMembersNote =
    restoresBackup || context.databaseCopy !== undefined
      ? OTHER_MEMBERS_NOTE
      : `# The original database is now ${oldDirectory.split('/').at(-1)}/snap/db. Do the same on each member, from that file, with its name and URL from --initial-cluster.`;
  // An earlier paste may have removed the member, and then failed to add it.
  const remove = `{ ! ${etcdctl} member list | grep -q ${id} || ${etcdctl} member remove ${id}; }`;
  return {
    rejoin: whileStopped([
      ...(self?.isRemoved ? [] : [remove]),
      `${etcdctl} member add ${name} --peer-urls=${peerUrls}`,
      ...moveAside,
      ...join,
    ]),
    restore: [
      ...listDoubtNotes(context),
      ...restoreCluster(members),
      ...(members.length === 1 ? [] : [otherMembersNote]),
    ],
    restoresBackup,
    // Without a snapshot and a database, etcd applies its whole log again.
    rebuild: [
      PURGE_NOTE,
      ...whileStopped([`mkdir -m 700 ${oldDirectory} && mv ${dataDirectory}/member/snap ${oldDirectory}/`, ...start]),
    ],
    continueAlone: [
      ...whileStopped([...keepCopy, ...force]),
      ...afterForce,
      WATCHERS_NOTE,
      ...(others.some(({ isLearner }) => isLearner) ? [KEPT_LEARNERS_NOTE] : []),
      ADD_MEMBERS_NOTE,
    ],
    restoreAlone: [...restoreCluster(self === undefined ? [] : [self]), ADD_MEMBERS_NOTE],
  };
}

/** Returns the commands that copy the member's files, move them aside, and replace them with the restored ones. */
function formatFileMoves({ dataDirectory, walDirectory, oldDirectory, newDirectory }: AdviceContext) {
  const copyMember = `cp -aT ${dataDirectory}/member ${oldDirectory}`;
  const moveMember = `mv -T ${dataDirectory}/member ${oldDirectory}`;
  const installMember = `mv ${newDirectory}/member ${dataDirectory}/`;
  if (walDirectory === undefined)
    return {
      keepCopy: [copyMember],
      moveAside: [moveMember],
      install: [`${moveMember} && ${installMember} && rmdir ${newDirectory}`],
    };
  // Only the files are moved, because the directory can be a mount point or a link. It can also be lost.
  const oldWal = `${oldDirectory}/wal-dir`;
  const moveAside = [
    `${moveMember} && mkdir ${oldWal} && wal=${walDirectory}`,
    `{ test ! -e "$wal" || find "$wal/" -maxdepth 1 -name '*.wal' -exec mv -t ${oldWal} {} +; }`,
  ];
  return {
    keepCopy: [copyMember, `cp -a ${walDirectory}/. ${oldWal}`],
    moveAside,
    install: [
      ...moveAside,
      `mv ${newDirectory}/member/wal ${newDirectory}/ && ${installMember}`,
      `mkdir -p -m 700 "$wal" && chown --reference=${dataDirectory} "$wal"`,
      `mv ${newDirectory}/wal/* "$wal/" && rmdir ${newDirectory}/wal ${newDirectory}`,
    ],
  };
}

/** `clusterVersion` is empty if it is unknown. Since 3.6, etcd has no v2 keys, and its etcdutl has all flags. */
function listVersionNotes(clusterVersion: string): readonly string[] {
  if (clusterVersion.startsWith('3.4.')) return [V2_KEYS_NOTE, ETCDUTL_NOTE];
  return mayPrecede36(clusterVersion) ? [V2_KEYS_NOTE, BUMP_REVISION_NOTE] : [];
}

function listDoubtNotes({ doubtfulMembers }: AdviceContext): readonly string[] {
  const cluster = formatInitialCluster(doubtfulMembers);
  if (cluster === '') return [];
  const assignment = `# CLUSTER=${quoteShellArg(cluster)}`;
  return ['# The database has this list, which may include former members. Set CLUSTER without those.', assignment];
}

function mayPrecede36(clusterVersion: string): boolean {
  return Number(clusterVersion.split('.')[1] ?? 0) < 6;
}

/**
 * The lines that stop etcd, and that start it: as before, as a new member, and as the only member. `note` and
 * `afterForce` are comments.
 */
type EtcdControl = Readonly<Record<'note' | 'stop' | 'start' | 'join' | 'force' | 'afterForce', readonly string[]>>;

/** The files do not show what runs a service or with which options, so its operator stops and starts it. */
function controlService({ self, dataDirectory, walDirectory }: AdviceContext): EtcdControl {
  const walFlag = walDirectory === undefined ? '' : ` --wal-dir ${walDirectory}`;
  const { name } = quoteMember(self);
  // With the slash, chown follows a link.
  const directories = `${dataDirectory}/member/${walDirectory === undefined ? '' : ` ${walDirectory}/`}`;
  return {
    note: ['# Stop etcd on this host first.'],
    stop: [],
    start: ["echo 'Now start etcd.'"],
    join: ["echo 'Now start etcd with the settings above.'"],
    force: [
      `etcd --name ${name} --data-dir ${dataDirectory}${walFlag} --force-new-cluster   # add its usual flags, and omit this one on later starts`,
    ],
    afterForce: [
      `# If etcd has its own user, stop this process and run this before you start the service: chown -R --reference=${dataDirectory} ${directories}`,
    ],
  };
}

function controlStaticPod(manifestPath: string, { self, members }: AdviceContext): EtcdControl {
  const cluster = formatInitialCluster(self?.isRemoved ? [...members, self] : members);
  const manifest = quoteShellArg(manifestPath);
  const parked = quoteShellArg(getParkedPath(manifestPath));
  const start = `mv ${parked} ${manifest}`;
  const manualStart = `Set --initial-cluster in ${parked} to the value above. Then run: ${start}`;
  const setFlag = (flag: string, value: string) => {
    const script = `/- --${flag}=/d; s|^\\( *- \\)--data-dir=.*|&\\n\\1--${flag}=${value.replaceAll(/[\\&|\n]/g, '\\$&')}|`;
    return `sed -i ${quoteShellArg(script)} ${parked}`;
  };
  return {
    note: [
      '# kubeadm installs neither etcdctl nor etcdutl. Get them from https://github.com/etcd-io/etcd/releases first.',
    ],
    stop: [`{ test ! -e ${manifest} || mv ${manifest} ${parked}; }`],
    start: [start],
    join:
      members.length === 0
        ? [setFlag('initial-cluster-state', 'existing'), `echo ${quoteShellArg(manualStart)}`]
        : [setFlag('initial-cluster', cluster), setFlag('initial-cluster-state', 'existing'), start],
    force: [setFlag('force-new-cluster', 'true'), `${start}   # remove that flag again once etcd is serving`],
    afterForce: [],
  };
}

function quoteMember(member: ForeignMember | undefined): { readonly name: string; readonly peerUrls: string } {
  return {
    name: quoteOrRequire(member?.name, 'MEMBER_NAME', 'the name of this member'),
    peerUrls: quoteOrRequire(member?.peerUrls?.join(','), 'MEMBER_URL', 'the peer URL of this member'),
  };
}

/** A member that has never started has no name yet, so its ID stands in. */
function formatInitialCluster(members: readonly ForeignMember[]): string {
  return members.flatMap(({ id, name = id, peerUrls = [] }) => peerUrls.map((url) => `${name}=${url}`)).join(',');
}

/**
 * A new token gives the restored cluster new IDs, so that a member that still has the old data cannot join it. The
 * token contains an old member ID, or else the old cluster ID, so it is the same on every member.
 */
function formatMemberFlags(
  self: ForeignMember | undefined,
  members: readonly ForeignMember[],
  clusterId?: string,
): string {
  const { peerUrls } = quoteMember(self);
  const listedName = self?.name ?? (self?.peerUrls && self.id);
  const name = quoteOrRequire(listedName, 'MEMBER_NAME', 'the name of this member in --initial-cluster');
  const cluster = quoteOrRequire(
    formatInitialCluster(members),
    'CLUSTER',
    'the comma-separated NAME=PEER_URL of each member',
  );
  const oldId = members.map(({ id }) => id).sort()[0] ?? clusterId;
  const token = quoteOrRequire(
    oldId && `restored-${oldId}`,
    'TOKEN',
    'a token that this cluster has never used, the same on each member',
  );
  return `--name ${name} --initial-advertise-peer-urls ${peerUrls} --initial-cluster ${cluster} --initial-cluster-token ${token}`;
}

/** `verify` skips values to stay fast, so it names the command that checks them. */
export function suggestObjectCheck(quotedSource: string, report: EtcdDatabaseReport | undefined): readonly string[] {
  return report?.isKubernetes
    ? [`To find objects that Kubernetes cannot decode: raft log state ${quotedSource} --undecodable`]
    : [];
}

/** Returns the steps that restore an intact backup or database file. */
export function suggestFileRestore(quotedPath: string, report: EtcdDatabaseReport): readonly string[] {
  const hasHash = report.metadata.hash !== undefined;
  const program = (['k3s', 'rke2'] as const).find((kind) => quotedPath.includes(`/var/lib/rancher/${kind}/`));
  if (hasHash && program !== undefined)
    return [
      'To restore it, and lose all later writes:',
      ...describeRancherRestore(program, quotedPath).map((line) => `  ${line}`),
    ];
  const noHashNote =
    'It has no SHA-256 at its end. A copy of member/snap/db never has one, but a backup does: if this is a backup, it is truncated.';
  return [
    ...(hasHash ? [] : [noHashNote]),
    'To restore it into a new data directory, without any later writes:',
    ...formatFileRestore(`${quotedPath}${hasHash ? '' : ' --skip-hash-check'}`, report),
  ];
}

/** Returns advice for a damaged backup. */
export function suggestOtherBackup(quotedPath: string, report: EtcdDatabaseReport): readonly string[] {
  // The data directory also has the log.
  const source = quotedPath.replace(/\/member\/snap\/db(?='?$)/, '');
  const caveat = report.metadata.hash === 'wrong' ? ' A changed byte inside a value can go unnoticed.' : '';
  return [
    'If the cluster is running, save a new backup with `etcdctl snapshot save`.',
    'If not, restore another backup, or member/snap/db of a member. `raft log verify FILE` checks both.',
    `If there is none, or it is too old, salvage this file. If you have an older backup, add --backup FILE.${caveat}`,
    `  raft log salvage ${source} --output rescued.db`,
  ];
}

/** Returns the commands that salvage data directories, and that set the variable which its restore reads. */
export function formatSalvage(
  { installation, dataDirectory }: AdviceContext,
  quotedPaths: readonly string[],
): readonly string[] {
  const output = [dataDirectory, ...quotedPaths].includes('.') ? '../rescued.db' : 'rescued.db';
  const command = `raft log salvage ${quotedPaths.join(' ')} --output ${output}`;
  // An incomplete backup, which gives 65, is still the best that is left.
  if (installation?.kind !== 'openshift') return [`${command} || [ $? = 65 ] && BACKUP=$PWD/${output}`];
  return [command, '# In a copy of a directory that cluster-backup.sh wrote, replace "snapshot_*.db" with that file.'];
}

/** Returns the command that restores the output of `raft log salvage`. */
export function formatSalvagedRestore(path: string, members: readonly ForeignMember[]): readonly string[] {
  return formatFileRestore(quoteShellArg(path), { members, clusterVersion: '' });
}

function formatFileRestore(
  source: string,
  { members: storedMembers, clusterVersion }: Pick<EtcdDatabaseReport, 'members' | 'clusterVersion'>,
): readonly string[] {
  const members = discardIfStale(storedMembers);
  const command = `etcdutl snapshot restore ${source}${BUMP_REVISION_FLAGS} --data-dir restored.etcd`;
  return [
    ...(members.length === 0
      ? [command, UNKNOWN_MEMBERS_NOTE]
      : [`${command} \\`, `  ${formatMemberFlags(members[0], members)}`]),
    ...(members.length > 1 ? [OTHER_MEMBERS_NOTE, USED_TOKEN_NOTE] : []),
    ...(members.length > 1 && mayPrecede36(clusterVersion) ? [FORMER_MEMBERS_NOTE] : []),
    NEW_WAL_NOTE,
    OWNER_NOTE,
    ...listVersionNotes(clusterVersion),
    EARLIER_BUMP_NOTE,
  ].map((line) => `  ${line}`);
}
