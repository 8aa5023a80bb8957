import type { ByteWriter, ColumnSource, ParquetWriter, SchemaElement } from 'hyparquet-writer';
import { EXPORT_GROUP_BYTES_MAX, EXPORT_GROUP_ROWS_MAX } from '../../../lib/limits.ts';
import type { OutputRowOptions } from '../../log/entry/output-rows.ts';
import type { LogLocation } from '../../log/locate.ts';
import { type ExportCounters, exportRows } from './export.ts';
import { EXPORT_COLUMNS, type ExportRow } from './export-row.ts';

interface ColumnSpec {
  readonly schema: Omit<SchemaElement, 'name'>;
  readonly writeOptions: Pick<ColumnSource, 'encoding' | 'statistics'>;
}

const REQUIRED = { repetition_type: 'REQUIRED' } as const;
const OPTIONAL = { repetition_type: 'OPTIONAL' } as const;
// No `logical_type` here: hyparquet-writer would encode the integer's bit width incorrectly.
const UINT64 = { type: 'INT64', converted_type: 'UINT_64' } as const;
const INT64 = { type: 'INT64' } as const;
const TIME = { type: 'INT64', converted_type: 'TIMESTAMP_MILLIS' } as const;
const INT32 = { type: 'INT32' } as const;
const TEXT = { type: 'BYTE_ARRAY', converted_type: 'UTF8', logical_type: { type: 'STRING' } } as const;
const BYTES = { type: 'BYTE_ARRAY' } as const;

/** Small, because the writer needs several times this much memory. */
const PAGE_BYTES = 128 * 1024;

/** Column options for values that increase steadily. */
const DELTA_ENCODED = { encoding: 'DELTA_BINARY_PACKED', statistics: true } as const;
/** Column options that store the minimum and maximum of each row group, so that readers can skip groups. */
const WITH_STATISTICS = { statistics: true } as const;
/** Column options for text. Statistics would make the writer keep all texts in memory. */
const WITHOUT_STATISTICS = { statistics: false } as const;

const COLUMN_SPECS: Readonly<Record<keyof ExportRow, ColumnSpec>> = {
  index: { schema: { ...UINT64, ...REQUIRED }, writeOptions: DELTA_ENCODED },
  term: { schema: { ...UINT64, ...REQUIRED }, writeOptions: WITH_STATISTICS },
  segment: { schema: { ...TEXT, ...REQUIRED }, writeOptions: WITHOUT_STATISTICS },
  offset: { schema: { ...INT64, ...REQUIRED }, writeOptions: DELTA_ENCODED },
  size: { schema: { ...INT32, ...REQUIRED }, writeOptions: WITH_STATISTICS },
  kind: { schema: { ...TEXT, ...REQUIRED }, writeOptions: WITHOUT_STATISTICS },
  session: { schema: { ...TEXT, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  sequence: { schema: { ...INT64, ...OPTIONAL }, writeOptions: WITH_STATISTICS },
  op: { schema: { ...TEXT, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  key: { schema: { ...TEXT, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  value: { schema: { ...TEXT, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  text: { schema: { ...TEXT, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  command: { schema: { ...BYTES, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  expect: { schema: { ...TEXT, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  time: { schema: { ...TIME, ...OPTIONAL }, writeOptions: WITH_STATISTICS },
  caller: { schema: { ...TEXT, ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
  masked: { schema: { type: 'BOOLEAN', ...OPTIONAL }, writeOptions: WITHOUT_STATISTICS },
};

const SCHEMA: SchemaElement[] = [
  { name: 'log', num_children: EXPORT_COLUMNS.length },
  ...EXPORT_COLUMNS.map((name) => ({ name, ...COLUMN_SPECS[name].schema })),
];

/** Yields a log as a Parquet file. Memory use is one row group, plus 2 to 3 KB of footer per earlier group. */
export async function* exportParquet(
  location: LogLocation,
  counters: ExportCounters,
  options: OutputRowOptions = {},
): AsyncGenerator<Uint8Array, void> {
  const { ByteWriter, ParquetWriter } = await import('hyparquet-writer');
  const byteWriter = new ByteWriter();
  const parquetWriter = new ParquetWriter({ writer: byteWriter, schema: SCHEMA, createdBy: 'raft-toolkit' });
  let group = new RowGroup();
  for await (const row of exportRows(location, counters, options)) {
    group.add(row);
    if (!group.isFull) continue;
    await parquetWriter.write(group.toWriteOptions());
    yield drainBytes(byteWriter);
    group = new RowGroup();
  }
  if (group.rowCount > 0) await parquetWriter.write(group.toWriteOptions());
  await parquetWriter.finish();
  yield drainBytes(byteWriter);
}

class RowGroup {
  readonly #columns = EXPORT_COLUMNS.map((name) => ({ name, data: [] as unknown[] }));
  rowCount = 0;
  #commandBytes = 0;

  get isFull(): boolean {
    return this.rowCount >= EXPORT_GROUP_ROWS_MAX || this.#commandBytes >= EXPORT_GROUP_BYTES_MAX;
  }

  add(row: ExportRow): void {
    for (const { name, data } of this.#columns) data.push(toParquetValue(row, name));
    this.rowCount++;
    this.#commandBytes += row.size;
  }

  toWriteOptions(): Parameters<ParquetWriter['write']>[0] {
    const columnData = this.#columns.map(({ name, data }) => ({
      name,
      data,
      offsetIndex: false,
      ...COLUMN_SPECS[name].writeOptions,
    }));
    return { columnData, rowGroupSize: this.rowCount, pageSize: PAGE_BYTES };
  }
}

/**
 * Converts a cell for the Parquet writer. Text is passed as a buffer, because the writer allocates more memory for a
 * string. A command is copied, because it is a view that would keep a whole read buffer of the log file in memory.
 */
function toParquetValue(row: ExportRow, column: keyof ExportRow): unknown {
  switch (column) {
    case 'offset':
      return BigInt(row.offset);
    case 'masked':
      return row.masked ?? null;
    case 'command':
    case 'key':
    case 'value':
    case 'text':
    case 'expect':
      return row[column] === null ? null : Buffer.from(row[column]);
    default:
      return row[column];
  }
}

/** Returns a copy of the bytes written so far, and empties the writer's buffer. */
function drainBytes(byteWriter: ByteWriter): Uint8Array {
  const bytes = byteWriter.getBytes().slice();
  byteWriter.index = 0;
  return bytes;
}
