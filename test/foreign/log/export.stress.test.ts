import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { type ExportCounters, exportRows } from '../../../src/inspect/tools/report/export.ts';
import { collect } from '../../inspect/temp-dir.ts';

const noCount = (): ExportCounters => ({ entries: 0, problems: 0, nonCommands: 0 });

async function exportFixture(name: string): Promise<readonly unknown[]> {
  const location = await locateAnyLog(join(import.meta.dirname, '../fixtures', name));
  return (await collect(exportRows(location, noCount()))).map(({ op, key, value }) => [op, key, value]);
}

describe('an export as a table', () => {
  it("has the values of Consul's keys, but none for its deletes", async () => {
    const rows = await exportFixture('consul-kv');
    expect(rows).toContainEqual(['set', 'config/db', 'one']);
    expect(rows).toContainEqual(['delete', 'app/tmp/a', null]);
  });

  it("names Nomad's jobs, and has no value for its encrypted variables", async () => {
    const rows = await exportFixture('raft-boltdb/nomad-jobs.db');
    expect(rows).toContainEqual(['register', 'web', null]);
    expect(rows).toContainEqual(['set', 'nomad/jobs/web', null]);
  });
});
