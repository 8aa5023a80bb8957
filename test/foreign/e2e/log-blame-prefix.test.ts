import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { jsonLines, raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

it("finds Nomad's variables without their namespace, and says if --since cannot judge a change", async () => {
  const file = join(temporaryDirectory(), 'raft.db');
  writeFileSync(file, gunzipSync(readFileSync(fixturePath('nomad/full.db.gz'))));
  const { stdout } = await raft(['log', 'blame', '--prefix', 'app/', file, '--json']);
  expect(jsonLines(stdout)).toContainEqual(expect.objectContaining({ key: 'app/db', op: 'delete' }));

  const { stderr } = await raft(['log', 'blame', '--prefix', 'app/', fixturePath('consul-kv'), '--since', '1h']);
  expect(stderr).toMatch(/changes have no known time, and may be from before --since/);
});
