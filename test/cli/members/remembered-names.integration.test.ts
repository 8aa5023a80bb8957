// A member that is down is known by the name that its peers remember. That name must never select another node.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { resolveMemberAddress, resolveMemberIds } from '../../../src/cli/members/arguments.ts';
import { fetchClusterView, getNodeNameOrId } from '../../../src/client/admin/cluster-view.ts';
import type { NodeStatus } from '../../../src/client/protocol/schema.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { statsWith } from '../../operate/health/reports.ts';
import { member, statusOf } from '../statuses.ts';

/** The peers that a node has heard from, oldest first, each as `ID:NAME`. */
type Heard = readonly string[];

/** Starts a node that reports `status`. Without a status, it closes each connection. */
async function serve(status?: NodeStatus, heard: Heard = []): Promise<string> {
  const contacts = heard.map((text, i) => {
    const [id = '', name = ''] = text.split(':');
    return { id: nodeId(id), name, fromMs: i, toMs: i };
  });
  const server = createServer(({ url }, response) => {
    if (status === undefined) response.destroy();
    else response.end(JSON.stringify(url === PATHS.stats ? { status, stats: statsWith({ contacts }) } : status));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Nodes 1 and 2 respond. Members 3 and 4 are down, unless `url3` leads to a node. */
async function fetchView(heardBy1: Heard, heardBy2: Heard = [], url3: string | null = null) {
  const members = ['1', '2', '3', '4'].map((id) => member(id, { url: id === '3' ? url3 : null }));
  const servers = await Promise.all(
    [heardBy1, heardBy2].map((heard, i) => serve(statusOf(String(i + 1), { members, role: 'follower' }), heard)),
  );
  return fetchClusterView({ servers, localCluster: undefined, credentials: undefined }, 1);
}

describe('a remembered name', () => {
  it('is the latest that the peers heard from a member', async () => {
    const view = await fetchView(['3:old', '3:db', '5:db', '6:removed']);

    expect(getNodeNameOrId(view, '3')).toBe('db');
    expect(resolveMemberIds(view, ['db'])).toEqual(['3']);
    for (const name of ['old', 'removed'])
      expect(() => resolveMemberIds(view, [name])).toThrow('Its nodes are node1, node2, db, 4.');
  });

  it.each([
    ['a live node has it', ['3:node1'], []],
    ['the peers disagree', ['3:old'], ['3:new']],
    ['it could be an id', ['3:5'], []],
  ])('is not used if %s', async (_, heardBy1, heardBy2) => {
    expect(getNodeNameOrId(await fetchView(heardBy1, heardBy2), '3')).toBe('3');
  });

  it('selects neither of two members that had it', async () => {
    const view = await fetchView(['3:db'], ['4:db']);

    expect(() => resolveMemberIds(view, ['db'])).toThrow('"db" could be 3 or 4.');
    await expect(resolveMemberAddress(view, 'db')).rejects.toThrow('"db" could be 3 or 4.');
  });

  it('selects the member in a full list, alone or with its current address', async () => {
    const url = await serve();
    const view = await fetchView(['3:db'], [], url);

    for (const text of ['db', `db=${url}`]) expect(await resolveMemberAddress(view, text)).toEqual({ id: '3', url });
  });
});

describe('NAME=URL with a remembered name', () => {
  it.each([[['3:db']], [['3:db', '4:db']]])('selects the replacement at that address: %j', async (heard) => {
    const url = await serve(statusOf('9', { name: 'db' }));

    expect(await resolveMemberAddress(await fetchView(heard), `db=${url}`)).toEqual({ id: '9', url });
  });

  it('does not move the member to an address that does not answer', async () => {
    const [view, url] = await Promise.all([fetchView(['3:db']), serve()]);

    await expect(resolveMemberAddress(view, `db=${url}`)).rejects.toThrow(`No node named "db" answers at ${url}.`);
    expect(await resolveMemberAddress(view, `3=${url}`)).toEqual({ id: '3', url });
  });

  it('is refused if a node with another name has taken the address', async () => {
    const url = await serve(statusOf('9', { role: 'follower', members: [] }));

    await expect(resolveMemberAddress(await fetchView(['3:db'], [], url), `db=${url}`)).rejects.toThrow(
      'No node named',
    );
  });
});
