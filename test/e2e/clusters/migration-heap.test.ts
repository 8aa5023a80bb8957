import { execa } from 'execa';
import { expect, it } from 'vitest';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a version without migrate needs no second copy of the state on the heap', async () => {
  const script = `
    import { defineMachine, startNode } from ${JSON.stringify(new URL('../../../dist/index.js', import.meta.url))};
    const open = (rooms, count) => { while (count--) rooms.push(new Map()); };
    const v1 = defineMachine({ name: 'rooms', version: 1, state: () => [], commands: { open } });
    const isNew = process.argv[1] === 'new';
    const machine = isNew ? defineMachine({ ...v1, version: 2, previous: v1 }) : v1;
    const node = await startNode({ machine, dataDir: 'data', listen: '127.0.0.1:${await reservePorts(1)}' });
    if (isNew) console.log((await node.finishUpgrade()).machineVersion);
    else await node.commands.open(200_000, { timeoutMs: 120_000 });
    await node.stop();`;
  const cwd = temporaryDirectory();
  const run = (code: string) =>
    execa(process.execPath, ['--max-old-space-size=96', '--input-type=module', '--eval', script, code], { cwd });
  await run('old');
  expect((await run('new')).stdout).toBe('2');
});
