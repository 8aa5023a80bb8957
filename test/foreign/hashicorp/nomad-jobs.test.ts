import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { Selection } from '../../../src/inspect/log/entry/selection.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { collect, TempDir } from '../../inspect/temp-dir.ts';
import { fixturePath } from '../support/fixtures.ts';

it.each([
  ['key == "web"', '27 31 35 40 45 52 59 64 69 72 76 79 82 85'],
  ['key == "staging/web"', '31 76 85'],
  ['key == "staging/app/db"', '16 17'],
  ['op == "register" && key != "web"', '92'],
  ['op == "stop" && key != "staging/web"', '69 79'],
  ['op == "revert"', '45'],
  ['op == "stop"', '69 76 79'],
  ['op == "purge"', '82 85'],
])("selects Nomad's jobs and variables by the names that blame takes: %s", async (where, indexes) => {
  await using dir = await TempDir.make();
  const path = await dir.write('raft.db', gunzipSync(readFileSync(fixturePath('nomad/full.db.gz'))));
  const rows = await collect(dumpLog(await locateAnyLog(path), { selection: await Selection.create({ where }) }));
  expect(rows.map((row) => 'index' in row && row.index).join(' ')).toBe(indexes);
});
