// Runs the examples of the TLS guide in a shell, in order. One node on a loopback port stands in for the guide's host.

import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { exampleIn, readDocument } from '../../docs/markdown.ts';
import { expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { createWorkspace } from '../../docs/workspace.ts';
import { requireProgram } from '../../support/programs.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { type RunningCommand, startInTest } from './runner.ts';

const GUIDE = readDocument('docs/guides/tls.md');

/** The guide's command that adds a name to the deny file, for a file that needs no `sudo`. */
function findDenyCommand(): string {
  return `${requirePresent(/^(printf .*) \| sudo tee -a /m.exec(GUIDE)?.[1], 'the command that lists a name')} >> deny`;
}

async function startTlsNode(cwd: string, host: string): Promise<RunningCommand> {
  writeFileSync(join(cwd, 'deny'), '');
  const files = Object.entries({ 'data-dir': 'data', tls: 'tls/node-1.pem', 'deny-file': 'deny' });
  const flags = files.map(([flag, path]) => `--${flag}=${join(cwd, path)}`);
  const node = startInTest(['node', 'run', '--id', '1', '--listen', host, ...flags]);
  await node.line(/ready to serve/);
  return node;
}

it('docs/guides/tls.md shows what its commands print', async (context) => {
  requireProgram('curl', context);
  const cwd = createWorkspace();
  const host = `127.0.0.1:${(await reservePorts(1))[0]}`;
  const localize = (text: string) => text.replaceAll(/[\w.-]+:7600/g, host);
  const env = { PATH: `${cwd}${delimiter}${process.env.PATH}` };
  const exports: string[] = [];
  const run = (command: string) => {
    const script = localize([...exports, command.replace(/^raft kv .*/, '$& --timeout 60')].join('\n'));
    return execa('sh', ['-ec', script], { cwd, env, extendEnv: false, stdin: 'ignore', reject: false });
  };

  let node: RunningCommand | undefined;
  for (const example of findConsoleExamples(GUIDE)) {
    const { command, shown } = example;
    if (command.startsWith('export ')) exports.push(command);
    if (shown.includes('deny list')) await Promise.all([node?.line(/lists 1 client/), run(findDenyCommand())]);
    const { stdout, stderr, exitCode } = await run(command);
    const printed = `${stdout}\n${stderr}`;
    expect(exitCode, `${command}\n${printed}`).toBe(shown.startsWith('Error:') ? 77 : 0);
    expectShown(printed, example);
    if (command.includes('--node 1')) node = await startTlsNode(cwd, host);
    if (command.includes('issue batch-job ')) {
      const program = localize(exampleIn(GUIDE, 'batch-job.mjs')).replace('servers:', 'timeoutMs: 60_000, $&');
      writeFileSync(join(cwd, 'batch-job.mjs'), program);
      expect(await run('node batch-job.mjs')).toMatchObject({ exitCode: 0, stderr: '' });
    }
  }
  const blame = await run('raft log blame jobs/1 --server "$RAFT_SERVER" --tls tls/ann.pem');
  expect(blame.stdout).toContain('"done" by batch-job');
});
