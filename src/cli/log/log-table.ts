// Opens and prints the table of `raft log inspect` with several logs.

import type { SecretMasker } from '../../inspect/log/entry/secrets.ts';
import type { NamedLog } from '../../inspect/log/log-cursor.ts';
import { loadServerNames } from '../../inspect/log/names.ts';
import { readNewestSnapshotInfo } from '../../inspect/log/snapshot-file.ts';
import { LogTable, type TableMembers } from '../../inspect/tools/browse/log-table.ts';
import { TableColumn } from '../../inspect/tools/browse/table-column.ts';
import { examineLog } from '../../inspect/tools/report/recovery-source.ts';
import { createUsageError } from '../../lib/errors.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { listAllMembers } from '../../raft/model/configuration.ts';
import { withThroughputBar } from '../io/progress-bar.ts';
import {
  computeTableLayout,
  formatLegend,
  readDescribedRows,
  renderCommitLine,
  renderTableHeading,
  renderTableRow,
  shortenNames,
} from '../tui/inspector/table/table-lines.ts';
import { type Line, line, measureLine, toPlainText } from '../tui/screen/line.ts';
import { listLogs } from './choose-log.ts';
import { type DiffRequest, openComparedLogs } from './compared-logs.ts';
import { findLocalCluster, findLog } from './find-log.ts';
import { loadMemberNames } from './member-names.ts';

const BATCH_ROWS = 1_000;

type TableRequest = Pick<DiffRequest, 'note' | 'requireLog' | 'skipsMissing'> & { readonly dir: string | undefined };

/** Opens the logs that `raft log diff` would. Without names, those of the local cluster. */
export async function openLogTable(names: readonly string[], { dir, ...request }: TableRequest): Promise<LogTable> {
  if (names.length === 0 && (await findLocalCluster(dir)) === undefined)
    throw createUsageError('There is no local cluster here.', [
      `Name the logs: ${suggest('log inspect', ['LOG', 'LOG'])}`,
      'Use --dir if the cluster is in another directory.',
    ]);
  const flags = { alone: false, dir };
  const { logs, failure } = await openComparedLogs(names.length === 0 ? [undefined] : names, {
    ...request,
    flags,
    command: 'log inspect',
  });
  if (failure !== undefined) throw failure;
  const table = await createLogTable(logs, dir);
  if (names.length > 1) return table;
  table.openAddedColumns = () => openAddedColumns(table, names[0], dir);
  table.readMembers = (columns) => readMembers(columns, names[0] ?? dir).catch(() => undefined);
  return table;
}

/** The cluster's file still lists a node that `raft config set` has removed, so the most committed log decides. */
async function readMembers(
  columns: readonly TableColumn[],
  dir: string | undefined,
): Promise<TableMembers | undefined> {
  const nodes = (await findLocalCluster(dir))?.nodes;
  const best = columns.reduce((a, b) => (b.committedThrough > a.committedThrough ? b : a));
  const configuration =
    best.rows.members.findChange(BigInt(INDEX_MAX))?.configuration ??
    (await readNewestSnapshotInfo(best.log.name))?.configuration.configuration;
  if (nodes === undefined) return undefined;
  for (const { rows } of columns) for (const { id, name } of nodes) rows.members.names.set(id, name);
  const memberIds: readonly string[] =
    configuration === undefined ? [] : listAllMembers(configuration).map(({ id }) => id);
  const isRemoved = ({ log, rows }: TableColumn) => {
    const node = nodes.find(({ dataDir }) => dataDir === log.name);
    // A node with an empty log is about to join.
    return node === undefined || (memberIds.length > 0 && !memberIds.includes(node.id) && rows.rowCount > 0);
  };
  return {
    removedColumns: columns.flatMap((column, i) => (isRemoved(column) ? i : [])),
    missingNames: nodes.flatMap(({ name, dataDir }) => (columns.some(({ log }) => log.name === dataDir) ? [] : name)),
  };
}

/** A new node has no log at first, so whatever cannot be opened is tried again at the next update. */
async function openAddedColumns({ columns }: LogTable, cluster: string | undefined, dir: string | undefined) {
  const added: TableColumn[] = [];
  for (const name of await listLogs(cluster, dir).catch(() => [])) {
    if (columns.some(({ log }) => log.name === name)) continue;
    const log = await findLog(name, dir, () => {}).catch(() => undefined);
    if (log !== undefined) added.push(new TableColumn({ name, ...log }));
  }
  for (const { log, rows } of added) await loadMemberNames(log.location, dir, rows.members);
  return added;
}

export async function createLogTable(logs: readonly NamedLog[], dir?: string): Promise<LogTable> {
  const servers: NamedLog[] = [];
  for (const log of logs) {
    // The saved state of a Consul, Nomad or Vault server can decide which log is the newest.
    const hasSavedState = log.location.segments[0].format?.survivor !== undefined;
    servers.push(hasSavedState ? await withThroughputBar('Checking', (bar) => examineLog(log, bar.update)) : log);
  }
  const table = new LogTable(servers);
  for (const { log, rows } of table.columns)
    await loadServerNames(log.location, await loadMemberNames(log.location, dir, rows.members));
  return table;
}

/** Yields the text of the table in pieces. A row with a conflict ends with the versions that did not win. */
export async function* formatLogTable(table: LogTable, secrets: SecretMasker): AsyncGenerator<string, void> {
  await table.update();
  const { rows, columns } = table;
  for (const { failure } of columns) if (failure !== undefined) throw failure;
  const layout = computeTableLayout(rows, shortenNames(columns.map(({ log }) => log.name)), Number.POSITIVE_INFINITY);
  const format = (lines: readonly Line[]) =>
    lines.map((each) => `${escapeControlCharacters(toPlainText(each))}\n`).join('');
  const heading = renderTableHeading(layout);
  const commitLines = [renderCommitLine(rows.commitIndex, measureLine(heading))];
  yield format([heading]);
  for (let from = 0; from < rows.rowCount; from += BATCH_ROWS) {
    const lines: Line[] = [];
    for (const row of await readDescribedRows(table, from, from + BATCH_ROWS, secrets)) {
      if (row.index > rows.commitIndex) lines.push(...commitLines.splice(0));
      const others = row.versions
        .slice(1)
        .flatMap(({ term }, i) => [...line(`  (term ${term}: `), ...(row.previews[i + 1] ?? []), ...line(')')]);
      lines.push([...renderTableRow(row, layout), ...others]);
    }
    yield format(lines);
  }
  yield format([...commitLines, line(formatLegend(rows))]);
}
