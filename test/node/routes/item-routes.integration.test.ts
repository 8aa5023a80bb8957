import { describe, expect, it } from 'vitest';
import { COMMAND_BYTES_MAX, KEY_BYTES_MAX } from '../../../src/lib/limits.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { closeAfterEach, fakeService, identity, startNode } from '../../raft/transport/nodes.ts';

const closing = closeAfterEach();

/** What a client sees: the status, the entity tag and the body. */
type Seen = readonly [status: number, tag: string | null, body: string];

/** A node with a store of its own. The first write gets index 1. */
async function startStore() {
  const machine = new KvMachine();
  let index = 0;
  const service = fakeService({
    command: async (command) => {
      const response = machine.apply(logIndex(++index), command, 1);
      return { index: logIndex(index), term: term(1), response };
    },
    query: async (query) => machine.query(query),
  });
  const node = await startNode({ identity: identity('1'), service });
  closing.push(() => node.stop());
  return async (method: string, path: string, body?: string | Uint8Array<ArrayBuffer>, headers = {}): Promise<Seen> => {
    const response = await fetch(`${node.url}${path}`, {
      method,
      headers,
      ...(body === undefined ? {} : { body }),
    });
    return [response.status, response.headers.get('etag'), await response.text()];
  };
}

/** The code of the error in a body. */
function errorIn([status, , body]: Seen): readonly [number, string] {
  return [status, JSON.parse(body).error.code];
}

describe('an item of the store', () => {
  it('is written, read, replaced and deleted, with its index as the entity tag', async () => {
    const ask = await startStore();
    expect(await ask('PUT', '/kv/color', 'blue')).toEqual([200, '"1"', '{"index":1}\n']);
    expect(await ask('GET', '/kv/color')).toEqual([200, '"1"', 'blue']);
    expect(await ask('HEAD', '/kv/color')).toEqual([200, '"1"', '']);
    expect(await ask('GET', '/kv/color', undefined, { 'if-none-match': '"7", "1"' })).toEqual([304, '"1"', '']);
    expect(await ask('PUT', '/kv/color', 'green', { 'if-match': '"1"' })).toEqual([200, '"2"', '{"index":2}\n']);
    expect(await ask('DELETE', '/kv/color', undefined, { 'if-match': '*' })).toEqual([200, null, '{"index":3}\n']);
    expect(errorIn(await ask('GET', '/kv/color'))).toEqual([404, 'answered-no']);
    expect(errorIn(await ask('DELETE', '/kv/color'))).toEqual([404, 'answered-no']);
  });

  it('stays as it is where a condition does not hold', async () => {
    const ask = await startStore();
    await ask('PUT', '/kv/color', 'blue');
    const conditions = [
      { 'if-match': '"9"' },
      { 'if-match': 'W/"1"' },
      { 'if-match': '"of another server"' },
      { 'if-none-match': '*' },
    ];
    for (const headers of conditions) expect((await ask('PUT', '/kv/color', 'green', headers))[0]).toBe(412);
    expect((await ask('DELETE', '/kv/color', undefined, { 'if-match': '"9"' }))[0]).toBe(412);
    expect((await ask('PUT', '/kv/other', 'x', { 'if-match': '*' }))[0]).toBe(412);
    expect(await ask('GET', '/kv/color')).toEqual([200, '"1"', 'blue']);
    expect((await ask('PUT', '/kv/new', 'x', { 'if-none-match': '*' }))[0]).toBe(200);
  });

  it.each(['W/"1"', '"1-gzip"'])('explains that a proxy has changed the entity tag %s', async (tag) => {
    const ask = await startStore();
    await ask('PUT', '/kv/color', 'blue');
    for (const method of ['GET', 'PUT', 'DELETE']) {
      const seen = await ask(method, '/kv/color', undefined, { 'if-match': tag });
      expect(seen).toEqual([412, expect.toBeOneOf([null, '"1"']), expect.stringMatching(/proxy.*Send \\"1/)]);
    }
  });

  it('has any key, as a browser, curl and a shell send it', async () => {
    const ask = await startStore();
    for (const [path, key] of [
      ['/kv/user/1', 'user/1'],
      ['/kv/user%2F2', 'user/2'],
      ['/kv/%22my%20key%22', '"my key"'],
      ['/kv/100%25', '100%'],
      ['/kv/a+b', 'a+b'],
      ['/kv/%C3%96l', 'Öl'],
      ['/kv/what%3F', 'what?'],
    ] as const) {
      expect((await ask('PUT', path, key))[0]).toBe(200);
      expect((await ask('GET', path))[2]).toBe(key);
      expect(JSON.parse((await ask('GET', `/kv/?prefix=${encodeURIComponent(key)}`))[2]).items[0].key).toBe(key);
    }
  });

  it('is refused where the store could not keep it', async () => {
    const ask = await startStore();
    const refused = [
      await ask('PUT', '/kv/k', Uint8Array.of(0xff)),
      await ask('PUT', '/kv/%FF', 'v'),
      await ask('PUT', '/kv/100%', 'v'),
      await ask('PUT', '/kv/', 'v'),
      await ask('PUT', `/kv/${'k'.repeat(KEY_BYTES_MAX + 1)}`, 'v'),
      await ask('PUT', '/kv/k', 'v', { 'if-match': '"1", "2"' }),
      await ask('PUT', '/kv/k', 'v', { 'if-none-match': '"1"' }),
      await ask('DELETE', '/kv/k', undefined, { 'if-none-match': '*' }),
      await ask('PUT', '/kv/k', 'v', { 'if-match': '*', 'if-none-match': '*' }),
    ];
    expect(refused.map(errorIn)).toEqual(refused.map(() => [400, 'bad-request']));
    expect((await ask('PUT', '/kv/k', 'v'.repeat(COMMAND_BYTES_MAX + 1)))[0]).toBe(413);
    expect(JSON.parse((await ask('GET', '/kv/'))[2])).toEqual({ items: [], next: null, index: 0 });
  });

  it('is listed in pages', async () => {
    const ask = await startStore();
    for (const name of ['user/1', 'user/2', 'user/3', 'use', 'zoo']) await ask('PUT', `/kv/${name}`, name);
    const keys: string[] = [];
    for (let path: string | null = '/kv?prefix=user/&limit=2'; path !== null;) {
      const { items, next }: { items: { key: string }[]; next: string | null } = JSON.parse(
        (await ask('GET', path))[2],
      );
      expect(items.length).toBeLessThanOrEqual(2);
      keys.push(...items.map(({ key }) => key));
      path = next;
    }
    expect(keys).toEqual(['user/1', 'user/2', 'user/3']);
    expect(errorIn(await ask('GET', '/kv/?limit=many'))).toEqual([400, 'bad-request']);
  });
});

describe('a parameter of a write', () => {
  it('is refused if it is a condition or an expiry elsewhere', async () => {
    const ask = await startStore();
    await ask('PUT', '/kv/color', 'blue');
    for (const query of ['cas=0', 'acquire=s', 'prevExist=false', 'dc=a&TTL=1', 'ttlMs=1', '%6cease']) {
      expect(errorIn(await ask('PUT', `/kv/color?${query}`, 'red'))).toEqual([400, 'bad-request']);
      expect(errorIn(await ask('DELETE', `/kv/color?${query}`))).toEqual([400, 'bad-request']);
    }
    expect(await ask('GET', '/kv/color')).toEqual([200, '"1"', 'blue']);
  });

  it('is ignored only if it begins with an underscore', async () => {
    const ask = await startStore();
    expect((await ask('PUT', '/kv/color?_=7&_=8&_cache', 'blue'))[0]).toBe(200);
    expect(errorIn(await ask('DELETE', '/kv/color?recurse'))).toEqual([400, 'bad-request']);
    expect(errorIn(await ask('DELETE', '/kv/color', 'if index 3'))).toEqual([400, 'bad-request']);
    expect((await ask('DELETE', '/kv/color', '{}'))[0]).toBe(200);
  });
});
