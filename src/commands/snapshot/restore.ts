import { join, resolve } from 'node:path';
import * as Flags from '@oclif/core/flags';
import { parseClusterTarget } from '../../cli/backup/arguments.ts';
import { formatKeyDifference } from '../../cli/backup/backup-lines.ts';
import {
  formatSnapshotPosition,
  INDEX_JUMP_NOTICE,
  loadSnapshotArgument,
  pointInTimeFlags,
  snapshotArgument,
} from '../../cli/backup/snapshot-argument.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { destinationDirectoryFlag, serverFlags, timeoutFlags } from '../../cli/flags/flags.ts';
import { createMachineFlag, getMachineFlagValue } from '../../cli/flags/machine-flag.ts';
import { paragraph, warning } from '../../cli/io/paragraph.ts';
import { BulkWrite } from '../../cli/kv/bulk-write.ts';
import { describeSkippedKeys } from '../../cli/kv/kv.ts';
import { warnOfStarPrefix } from '../../cli/kv/star-prefix.ts';
import { suggestCertificateCommands, suggestStartCommand } from '../../cli/node/suggest-start.ts';
import { parsePeers } from '../../client/addresses.ts';
import { requireAbsence } from '../../client/batch-writer.ts';
import type { RaftClient } from '../../client/client-types.ts';
import { createLightClient } from '../../client/http-client.ts';
import { createUsageError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { detectPod } from '../../lib/sys/container.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { POD_GUIDES } from '../../lib/text/pods.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { MachineNeededError } from '../../operate/backup/files.ts';
import {
  buildRestoreTransaction,
  compareKeys,
  fetchLiveState,
  type KeyComparison,
  listLaterPuts,
  sendRestoreTransaction,
} from '../../operate/backup/restore-keys.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';

const ADD_YES = 'To restore anyway, add --yes.';

export class SnapshotRestore extends BaseCommand {
  static override summary = 'Restore a snapshot or backup as a new cluster, or roll back keys in a running one.';

  static override description =
    prose`With --peers and --output, creates a data directory for each member of a new cluster. Copy each one to its
host, start the nodes, and restart the clients. For a local cluster, use raft cluster up --restore.

With --prefix and --to, shows how the matching keys differ, and rolls them back in one transaction. This deletes keys
that were created later. Live keys with a TTL are skipped, unless they are permanent in the backup. Deleted ones come back
after the transaction. The exit code is 3 if an affected permanent key changes meanwhile. --prefix "" needs --yes, and so
does a backup from another cluster or from before a recovery.`;

  static override usage = [
    'snapshot restore FILE --peers ID=URL,… --output DIR [--at INDEX|TIME]',
    'snapshot restore FILE --prefix PREFIX --to CLUSTER [--at INDEX|TIME] [--dry-run]',
  ];

  static override examples = [
    '<%= config.bin %> <%= command.id %> backup.snapshot --output ./restored ' +
      '--peers 1=https://10.0.0.1:7600,2=https://10.0.0.2:7600,3=https://10.0.0.3:7600',
    '<%= config.bin %> <%= command.id %> ./backup --at 14:05 --prefix config/ --to ./raft-data --dry-run',
  ];

  static override args = snapshotArgument;

  static override flags = {
    peers: Flags.custom<readonly PeerAddress[]>({
      description: 'All members of the new cluster.',
      helpValue: 'ID=URL,…',
      exclusive: ['to'],
      parse: async (text) => parsePeers(text),
    })(),
    output: destinationDirectoryFlag({
      char: 'o',
      description: 'Create the data directories in this directory.',
      exclusive: ['to'],
    }),
    ...pointInTimeFlags,
    machine: createMachineFlag(
      'Your state machine file, if you use one. Needed to replay the entries that follow a snapshot in a backup.',
    ),
    prefix: Flags.string({ description: 'Restore the keys with this prefix.', helpValue: 'PREFIX', dependsOn: ['to'] }),
    to: Flags.string({
      description: 'The running cluster: its directory, or node addresses.',
      helpValue: 'CLUSTER',
    }),
    'include-expiring': Flags.boolean({ description: 'Also roll back live keys with a TTL.', dependsOn: ['to'] }),
    'dry-run': Flags.boolean({ description: 'Show the differences without changing anything.', dependsOn: ['to'] }),
    yes: Flags.boolean({ description: 'Allow an empty prefix, or a backup from another cluster.', dependsOn: ['to'] }),
    tls: serverFlags.tls,
    ...timeoutFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(SnapshotRestore);
    const { peers, output: outputDir, prefix, to: targetDirOrAddresses } = flags;
    const loadSnapshot = () => loadSnapshotArgument(args.file, flags, this.note, this);
    if (peers !== undefined && outputDir !== undefined)
      return await this.#createDataDirectories(await loadSnapshot(), peers, outputDir, flags.machine);
    if (prefix === undefined || targetDirOrAddresses === undefined) throw createNoTargetError(args.file);
    const clusterFlags = parseClusterTarget(targetDirOrAddresses, flags.tls);
    this.overrideClusterFlags(clusterFlags);
    const targetCluster = await findCluster(clusterFlags, flags['dry-run'] ? 'read' : 'change');
    const snapshot = await loadSnapshot().catch((error: unknown) => {
      // `MachineNeededError` suggests `--machine FILE`, which would not help: `--prefix` needs the key-value store.
      // Continue with the error's snapshot, so that `compareKeys` rejects it with a more accurate error.
      if (error instanceof MachineNeededError) return error.snapshot;
      throw error;
    });
    const timeoutMs = flags.timeout ?? CLIENT_TIMEOUT_MS;
    const liveSnapshot = await fetchLiveState(targetCluster, timeoutMs);
    const comparison = compareKeys(snapshot, liveSnapshot, prefix, { includesExpiring: flags['include-expiring'] });
    if (!comparison.hasMatchingKeys)
      await warnOfStarPrefix(prefix, (meant) => compareKeys(snapshot, liveSnapshot, meant).hasMatchingKeys);
    const { servers, credentials, choice } = targetCluster;
    // Pin the cluster id: the transaction's conditions are log indexes, which are valid only in this cluster.
    using client = createLightClient(
      { servers, credentials, clusterId: liveSnapshot.info.clusterId, timeoutMs },
      choice,
    );
    await this.#restoreKeys(client, snapshot, comparison, flags);
  }

  async #restoreKeys(
    client: RaftClient,
    snapshot: Snapshot,
    comparison: KeyComparison,
    { prefix, yes, 'dry-run': isDryRun }: Readonly<{ prefix: string | undefined; yes: boolean; 'dry-run': boolean }>,
  ): Promise<void> {
    const { changes, leasedKeys, expiredKeys, expiringKeys, hasMatchingKeys } = comparison;
    this.continueWithoutOutput();
    for (const change of changes) this.print(formatKeyDifference(change));
    for (const line of [...describeSkippedKeys(leasedKeys, 'lease'), ...describeSkippedKeys(expiredKeys, 'expired')])
      this.print(line);
    for (const line of describeSkippedKeys(expiringKeys, 'TTL'))
      this.print(`${line} To roll back such keys too, add --include-expiring.`);
    const [transaction, laterPuts] = [buildRestoreTransaction(changes), listLaterPuts(changes)];
    const risk = yes || changes.length === 0 ? undefined : describeMassRestore(comparison, prefix === '');
    if (risk !== undefined && !isDryRun) throw createUsageError(`${risk} Nothing was changed.`, [ADD_YES]);
    this.note(risk && [warning(risk), ADD_YES]);
    const write = new BulkWrite('Restored', requireAbsence);
    if (!isDryRun && transaction.changes.length > 0) {
      write.index = (await this.sendWithInterruptNotice(() => sendRestoreTransaction(client, transaction))).index;
      write.firstIndex = write.index;
      // If a later step fails, its error counts these keys too.
      write.count = transaction.changes.length;
    }
    if (!isDryRun && laterPuts.length > 0)
      await this.sendWithInterruptNotice(
        () => write.sendChanges(client, laterPuts, changes.length),
        write.describeInterruption,
      );
    const existing = write.skippedKeys.length;
    if (existing > 0) this.print(`Kept ${pluralize(existing, 'key')} that came back meanwhile.`);
    const count = changes.length - existing;
    const position = formatSnapshotPosition(snapshot);
    const restoreDescription = `${pluralize(count, 'key')} to the state after ${position}`;
    this.printResult(
      {
        index: snapshot.info.index,
        changes,
        leased: leasedKeys,
        expired: expiredKeys,
        expiring: expiringKeys,
        existing,
        firstWrittenAt: write.firstIndex ?? null,
        writtenAt: write.index,
      },
      () => {
        if (!hasMatchingKeys) return paragraph(`There are no keys with this prefix, either now or after ${position}.`);
        const other = expiringKeys.length + changes.length === 0 ? '' : 'other ';
        if (count === 0)
          return paragraph(`No ${other}key with this prefix needs to change to match the state after ${position}.`);
        return paragraph(
          isDryRun
            ? `Without --dry-run, this restores ${restoreDescription}.`
            : `Restored ${restoreDescription}, at index ${write.index}.`,
        );
      },
    );
    this.note(write.suggestUndo());
  }

  async #createDataDirectories(
    snapshot: Snapshot,
    members: readonly PeerAddress[],
    outputDir: string,
    machine: string | undefined,
  ): Promise<void> {
    const { restoreNodes } = await import('../../operate/recovery/restore-nodes.ts');
    const nodes = members.map(({ id, url }) => ({
      id,
      url: url ?? '',
      name: `node-${id}`,
      dataDir: join(resolve(outputDir), `node-${id}`),
    }));
    const clusterId = await restoreNodes({ snapshot, nodes });
    const arePods = nodes.every(({ url }) => detectPod(url) !== undefined);
    // Pods have their certificates in a Secret. A new authority would shut out every client.
    const certificateCommands = arePods ? [] : suggestCertificateCommands(nodes);
    const machineArgument = getMachineFlagValue(machine, getSnapshotMachineName(snapshot));
    const startLines = [
      'Start each node on its host:',
      ...nodes.map((node) => `  ${suggestStartCommand(node, machineArgument)}`),
      ...(machineArgument === undefined ? [] : ['Or in your program: startNode({ machine, dataDir, listen })']),
    ];
    this.printResult({ clusterId, index: snapshot.info.index, nodes }, () =>
      [
        `Restored ${pluralize(nodes.length, 'node')} to the state after ${formatSnapshotPosition(snapshot)}.${certificateCommands.length === 0 ? '' : ' Create certificates:'}`,
        ...certificateCommands.map((command) => `  ${command}`),
        ...(arePods ? [`Move the old backup aside before you start the pods: see ${POD_GUIDES.restore}`] : startLines),
        INDEX_JUMP_NOTICE,
      ].map(this.advise),
    );
  }
}

function createNoTargetError(file: string): Error {
  return createUsageError('Choose where to restore to.', [
    suggest('cluster up', [{ restore: file }], 'a new local cluster'),
    suggest('snapshot restore', [file, { peers: 'ID=URL,…', output: 'DIR' }], 'a new cluster on other hosts'),
    suggest('snapshot restore', [file, { prefix: 'PREFIX', to: 'CLUSTER' }], 'keys in a running cluster'),
  ]);
}

/** An empty prefix (an unset shell variable) or a backup of another cluster can delete most keys. */
function describeMassRestore({ changes, isOtherCluster }: KeyComparison, hasEmptyPrefix: boolean): string | undefined {
  const reasons = [
    ...(hasEmptyPrefix ? ['The empty prefix selects all keys.'] : []),
    ...(isOtherCluster ? ['This backup is from another cluster, or from before a recovery.'] : []),
  ];
  if (reasons.length === 0) return undefined;
  const deleteCount = changes.filter(({ restored }) => restored === null).length;
  return `${reasons.join(' ')} The restore would delete ${pluralize(deleteCount, 'key')}, and write ${changes.length - deleteCount}.`;
}
