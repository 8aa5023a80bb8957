import { loadSnapshotArgument, pointInTimeFlags, snapshotArgument } from '../../cli/backup/snapshot-argument.ts';
import { BaseCommand } from '../../cli/base-command.ts';
import { createMachineFlag } from '../../cli/flags/machine-flag.ts';
import type { Output } from '../../cli/io/output.ts';
import { hanging } from '../../cli/io/paragraph.ts';
import { alignRight, type Column, table } from '../../cli/io/table.ts';
import { span } from '../../cli/tui/screen/line.ts';
import { computeSnapshotStats, type SnapshotStats } from '../../inspect/tools/report/snapshot-stats.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { describeMachine } from '../../raft/model/machine-name.ts';

const PREFIX_COLUMNS: readonly Column[] = [{ title: 'prefix' }, ...alignRight('keys', 'size')];

export class SnapshotInspect extends BaseCommand {
  static override summary = 'Verify a snapshot and summarize its contents.';

  static override description =
    'Prints its index, time and members, and either the size of each key prefix or the name of its state machine. The exit code is 65 if the file is damaged.';

  static override examples = ['<%= config.bin %> <%= command.id %> backup.snapshot'];

  static override args = snapshotArgument;

  static override flags = {
    ...pointInTimeFlags,
    machine: createMachineFlag(
      'Your state machine file, if you use one. Needed to replay the entries that follow a snapshot in a backup.',
    ),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(SnapshotInspect);
    const stats = computeSnapshotStats(await loadSnapshotArgument(args.file, flags, this.note, this));
    this.printResult({ file: args.file, ...stats }, () => renderSnapshotStats(args.file, stats));
  }
}

function renderSnapshotStats(
  file: string,
  { clusterId, index, term, time, members, bytes, machine, keys: keyCount, prefixes }: SnapshotStats,
): Output {
  const owner = machine === null ? 'another state machine' : describeMachine(machine);
  // `keyCount` is null if the snapshot is not from the key-value state machine.
  const stateDescription = keyCount === null ? `the state of ${owner}` : pluralize(keyCount, 'key');
  const prefixRows = prefixes.map(({ name, entries: prefixKeyCount, bytes: prefixBytes }) => [
    name === null ? '(others)' : name || '(none)',
    String(prefixKeyCount),
    formatBytes(prefixBytes, 'binary'),
  ]);
  return [
    hanging(2, `${file}: `, span('ok', 'healthy'), `, ${stateDescription} in ${formatBytes(bytes, 'binary')}`),
    hanging(2, `Taken at index ${index} (term ${term}) of cluster ${clusterId}`),
    ...(time === null ? [] : [`Latest timestamp: ${time}`]),
    hanging(2, `Members: ${members.map(({ id, url }) => (url === null ? id : `${id}=${url}`)).join(', ')}`),
    ...(prefixRows.length === 0 ? [] : ['', table(PREFIX_COLUMNS, prefixRows)]),
  ];
}
