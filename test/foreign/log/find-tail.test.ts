import { describe, expect, it } from 'vitest';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { list, select } from '../../inspect/log/entry/list-selected.ts';
import { fixturePath } from '../support/fixtures.ts';

describe('--tail', () => {
  it.each(['etcd/kubernetes', 'consul-kv', 'raft-boltdb/consul-acl.db'])('selects the end of %s', async (name) => {
    const location = await locateAnyLog(fixturePath(name));
    const tail = await list(location, { selection: await select(location, { tail: 3 }) });
    expect(tail.match(/\d+/g)).toEqual((await list(location, {})).match(/\d+/g)?.slice(-3));
  });
});
