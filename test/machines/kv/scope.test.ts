import { expect, it } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { confineCommand, confineQuery } from '../../../src/machines/kv/scope.ts';

const scope = { prefixes: ['app/', 'x/*', 'y/,z/', 'ra'], readPrefixes: ['shared/', 'app/config/'] };
const caller = { name: 'app', scope };
const encode = (request: object) => encodeUtf8(JSON.stringify(request));
const command = (request: object) => () => confineCommand(caller, encode(request), false);
const query = (request: object) => () => confineQuery(caller, encode(request));
const put = (key: string) => ({ op: 'put', key, value: 'v' });

function expectAllowed(isAllowed: boolean, ...requests: (() => unknown)[]): void {
  for (const request of requests)
    if (isAllowed) expect(request).not.toThrow();
    else expect(request).toThrow(expect.objectContaining({ code: 'not-permitted' }));
}

it.each([
  ['app/', 'write'],
  ['app/a', 'write'],
  ['app/config/a', 'write'],
  ['app/raft/a', 'write'],
  ['shared/a', 'read'],
  ['shared/app/a', 'read'],
  ['other/app/a', 'none'],
  ['other/shared/', 'none'],
  ['/app/a', 'none'],
  ['app', 'none'],
  ['App/a', 'none'],
  ['x/*a', 'write'],
  ['x/a', 'none'],
  ['y/,z/a', 'write'],
  ['y/a', 'none'],
  ['rate', 'write'],
  ['raft/a', 'none'],
])('the right to the key, prefix or lock %s is %s', (key, right) => {
  expectAllowed(
    right !== 'none',
    query({ op: 'get', key }),
    query({ op: 'get', key: `raft/last-run/${key}` }),
    query({ op: 'list', prefix: key }),
    query({ op: 'locks', prefix: key }),
    query({ op: 'usage', prefix: key }),
    command({ op: 'txn', conditions: [{ key, value: 'v' }], changes: [put('app/b')] }),
    command({ op: 'txn', conditions: [{ lock: key, token: 1 }], changes: [put('app/b')] }),
  );
  expectAllowed(
    right === 'write',
    command(put(key)),
    command(put(`raft/last-run/${key}`)),
    command({ op: 'delete', key }),
    command({ op: 'txn', changes: [put('app/b'), put(key)] }),
    command({ op: 'lock', lock: key, owner: 'me', ttlMs: 10_000 }),
    command({ op: 'release', lock: key, lease: 1 }),
  );
});

it.each(['', 'ra', 'raft/last-run/app/'])('a list of "%s" is refused, because it covers reserved names', (prefix) => {
  expectAllowed(false, query({ op: 'list', prefix }));
});

it('a lease needs a write prefix, and belongs to the caller', () => {
  const grant = { op: 'grant', ttlMs: 10_000, scopedCaller: 'other' };
  expect(JSON.parse(decodeUtf8(command(grant)()))).toMatchObject({ scopedCaller: 'app' });
  const reader = { name: 'app', scope: { ...scope, prefixes: [] } };
  expectAllowed(false, () => confineCommand(reader, encode(grant), false));
});
