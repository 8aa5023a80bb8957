import { expect, it, onTestFinished } from 'vitest';
import { createClient, createServer, httpPeer, httpTransport, KvMachine } from '../../src/index.ts';
import { LEVEL_MAX } from '../../src/raft/model/level.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

async function startNode() {
  const machine = new KvMachine();
  const server = createServer({ id: '1', dataDir: temporaryDirectory(), apply: machine });
  onTestFinished(() => server.stop());
  const url = await httpTransport(server, { port: 0 });
  server.setConfiguration([await httpPeer(url)]);
  await server.start();
  const client = createClient({ servers: url });
  onTestFinished(() => client.close());
  await client.command('put first 1');
  // A new cluster appends an entry that raises its level, which must not arrive while a test counts entries.
  await eventually('the level is raised', () => server.status().level === LEVEL_MAX || undefined);
  const post = async (path: string, body: string) => {
    const response = await fetch(`${url}/raft/${path}`, { method: 'POST', body });
    return { status: response.status, lines: (await response.text()).trim().split('\n') };
  };
  return { machine, server, client, post };
}

it('a command that the store would misread does not enter the log, whoever sends it', async () => {
  const { server, client, post } = await startNode();
  const before = server.lastLogPosition();
  const refusal = {
    code: 'bad-request',
    message: 'The command was not applied: the quotes would become part of the key.',
    suggestions: ['Use JSON: {"op":"put","key":"my key","value":"v"}'],
  };

  await expect(client.command('put "my key" v')).rejects.toMatchObject(refusal);
  await expect(server.command(Buffer.from('put "my key" v'))).rejects.toMatchObject(refusal);
  const { status, lines } = await post('command', 'put "my key" v');

  expect(status).toBe(400);
  expect(JSON.parse(lines[0] ?? '')).toMatchObject({ error: refusal });
  expect(server.lastLogPosition()).toEqual(before);
  await expect(client.command('put after 1')).resolves.toMatchObject({ index: before.index + 1 });
});

it('the commands before one that is refused are applied, and none after it', async () => {
  const { machine, client, post } = await startNode();
  const { lines } = await post('commands', 'put a 1\nput "b b" 2\nput c 3\n');
  const answered: number[] = [];
  const sending = (async () => {
    for await (const { index } of client.commands(['put d 4', "put 'e e' 5", 'put f 6'])) answered.push(index);
  })();

  await expect(sending).rejects.toMatchObject({ code: 'bad-request' });
  expect(answered).toHaveLength(1);
  expect(lines.map((line) => Object.keys(JSON.parse(line))[0])).toEqual(['index', 'error']);
  expect([...machine.items.keys()]).toEqual(['first', 'a', 'd']);
});

it('lines of a Windows program are stored without their CR', async () => {
  const { machine, post } = await startNode();
  const { lines } = await post('commands', '\uFEFFput a 1\r\nput\tb\t2\r\n{"op":"put","key":"c","value":"3\\r"}\r\n');
  expect(lines).toHaveLength(3);
  expect([...machine.items.values()].map(({ key, value }) => [key, value])).toEqual([
    ['first', '1'],
    ['a', '1'],
    ['b', '2'],
    ['c', '3\r'],
  ]);
});
