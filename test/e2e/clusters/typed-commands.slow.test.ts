import { expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { hasReleaseHistory, loadRelease, startedByOld } from '../../support/old-release.ts';
import { THIS_PROGRAM } from '../../support/real-cluster.ts';

it.runIf(hasReleaseHistory).each([
  ['0.1.0', 'this version'],
  ['this version', '0.1.0'],
])('a follower of %s and a leader of %s refuse what the store would misread', async (version) => {
  const old = await loadRelease('0.1.0');
  const [member, first] = version === 'this version' ? [THIS_PROGRAM, old.program] : [old.program, THIS_PROGRAM];
  const cluster = await startedByOld(old, first);
  const follower = await cluster.join(member);
  expect((await cluster.leader()).id).not.toBe(follower.id);
  const post = (path: string, body: string) => fetch(`${follower.url}/raft/${path}`, { method: 'POST', body });

  expect((await post('command', 'put "my key" v')).status).toBe(400);
  const lines = (await (await post('commands', 'put a 1\r\nput b 2\r\nput "c c" 3\r\n')).text()).trim().split('\n');

  expect(lines).toEqual([
    expect.stringContaining('"ok'),
    expect.stringContaining('"ok'),
    expect.stringContaining('quotes'),
  ]);
  // What a follower forwards is no text any more, so the leader leaves it alone. The last release forwards the CR, too.
  const end = version === 'this version' ? '' : '\r';
  const items = JSON.parse(decodeUtf8(await cluster.client.query('{"op":"list"}'))).items;
  expect(items).toMatchObject([
    { key: 'a', value: `1${end}` },
    { key: 'b', value: `2${end}` },
  ]);
});
