import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startRaft, unusedUrl } from './runner.ts';

function start(args: readonly string[]) {
  const command = startRaft(args, { env: { NODE_OPTIONS: '--inspect-port=127.0.0.1:0' } });
  onTestFinished(() => void command.child.kill('SIGKILL'));
  return command;
}

it('a node and a watch keep running after SIGUSR1, and open no debugger', async () => {
  const server = new URL(await unusedUrl()).host;
  const node = start(['node', 'run', '--data-dir', temporaryDirectory(), '--id', '1', '--listen', server]);
  await node.line(/ listens on /);
  const watch = start(patient(['kv', 'watch', 'color', '--server', server]));
  await watch.line(/Watching/);
  for (const { child } of [watch, node]) child.kill('SIGUSR1');
  await Promise.all([watch.line(/blue/), raft(patient(['kv', 'put', 'color', 'blue', '--server', server]))]);
  for (const { child, ended } of [watch, node]) {
    child.kill('SIGTERM');
    expect((await ended).stderr).not.toContain('Debugger');
  }
});

it('node --inspect opens the debugger', async () => {
  const { stderr } = await raft(['--version'], { env: { NODE_OPTIONS: '--inspect=127.0.0.1:0' } });
  expect(stderr).toContain('Debugger listening');
});
