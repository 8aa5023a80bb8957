import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { defineMachine, startNode } from '../../src/index.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };

it('logs the stack of a bug once, and none for a refusal', async () => {
  const parsePrice = (text: string) => BigInt(text);
  const machine = defineMachine({
    name: 'shop',
    state: () => ({}),
    commands: {
      buy: (_state, text: string) => parsePrice(text),
      refuse() {
        throw new Error('Sold out');
      },
    },
    queries: { quote: (_state, text: string) => parsePrice(text) },
  });
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (text: string) => warnings.push(text) };
  await using node = await startNode({ machine, dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger });
  for (const text of ['a', 'b']) {
    const { response } = await node.client.command(`buy "${text}"`, PATIENT);
    expect(Buffer.from(response).toString()).toBe(
      `{"ok":false,"error":{"message":"Cannot convert ${text} to a BigInt","name":"SyntaxError"}}`,
    );
    await expect(node.queries.quote(text, PATIENT)).rejects.toThrow('Cannot convert');
  }
  await expect(node.commands.refuse(undefined, PATIENT)).rejects.toThrow('Sold out');
  expect(warnings.filter((text) => text.includes('shop.'))).toEqual([
    expect.stringMatching(/^The command shop\.buy threw at index \d+\..*at parsePrice/s),
    expect.stringMatching(/^The query shop\.quote threw\..*at parsePrice/s),
  ]);
});

it('warns once of a command that looks wrong, and runs it', async () => {
  const machine = defineMachine({
    name: 'shop',
    state: () => ({}),
    commands: { year: () => new Date().getFullYear() },
  });
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (text: string) => warnings.push(text) };
  await using node = await startNode({ machine, dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger });
  expect(await node.commands.year(undefined, PATIENT)).toBeGreaterThan(2_000);
  expect(warnings.filter((text) => text.includes('shop.'))).toEqual([expect.stringContaining('Write new Date(now)')]);
});

it('names the command that hangs, and its index', async () => {
  const program = `
    import { writeSync } from 'node:fs';
    import { defineMachine, startNode } from 'raft-toolkit';
    const hang = (_state, _input, { index }) => {
      writeSync(2, 'entered ' + index + '\\n');
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120000);
    };
    const machine = defineMachine({ name: 'shop', state: () => ({}), commands: { pass() {}, hang } });
    const { commands } = await startNode({ machine, dataDir: process.argv[1], listen: '127.0.0.1:0' });
    for (const name of ['pass', 'hang', 'pass']) commands[name](undefined, { timeoutMs: 60000 });`;
  const options = { cwd: join(import.meta.dirname, '../..'), reject: false };
  const child = execa(process.execPath, ['--input-type=module', '-e', program, temporaryDirectory()], options);
  onTestFinished(() => void child.kill('SIGKILL'));
  for await (const line of child.iterable({ from: 'stderr' })) if (line.startsWith('raft:')) child.kill('SIGKILL');
  expect((await child).stderr).toMatch(/entered (\d+)\nraft: The command shop\.hang at index \1 has blocked this node/);
});
