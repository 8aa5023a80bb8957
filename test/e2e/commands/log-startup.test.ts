// Each module that a command loads delays its first output. These tests check what is loaded; `bench` checks the time.

import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { inspect } from './loaded-readers.ts';

const NATIVE_LOG = fixturePath('seed-log/mixed.log');

it("loads no reader of another system for a native log file or a node's name", async () => {
  const cwd = temporaryDirectory();
  await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [7600] });
  mkdirSync(join(cwd, 'raft-data/node1/log'), { recursive: true });
  writeFileSync(join(cwd, 'raft-data/node1/node.json'), '{}');
  cpSync(NATIVE_LOG, join(cwd, 'raft-data/node1', segmentName(1)));

  const results = await Promise.all([inspect(NATIVE_LOG), inspect('node1', cwd)]);

  expect(results.map(({ readers }) => readers)).toEqual([[], []]);
});
