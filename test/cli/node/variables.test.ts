import { expect, it } from 'vitest';
import { readTokens } from '../../../src/cli/flags/words.ts';
import { fillPlaceholders, parseHostIdentity } from '../../../src/cli/node/host-identity.ts';
import { nameVariables, readVariables } from '../../../src/cli/node/variables.ts';

const FLAGS = {
  'data-dir': { type: 'option' },
  insecure: { type: 'boolean' },
  'avoid-leading': { type: 'boolean' },
  'no-avoid-leading': { type: 'boolean' },
  supervised: { type: 'boolean', hidden: true },
};

it.each([
  [{ RAFT_NODE_DATA_DIR: '/a b', RAFT_NODE_INSECURE: 'true' }, [], ['--data-dir=/a b', '--insecure']],
  [{ RAFT_NODE_DATA_DIR: '', RAFT_NODE_INSECURE: '1' }, [], ['--insecure']],
  [{ RAFT_NODE_INSECURE: 'false' }, [], []],
  [{ RAFT_NODE_AVOID_LEADING: 'false' }, [], ['--no-avoid-leading']],
  [{ RAFT_NODE_AVOID_LEADING: 'true' }, ['--no-avoid-leading'], []],
  [{ RAFT_NODE_INSECURE: '0', RAFT_NODE_SUPERVISED: '1' }, [], []],
  [{ RAFT_NODE_DATA_DIR: '/a', RAFT_NODE_INSECURE: 'maybe' }, ['--data-dir', '/b', '--insecure'], []],
  [{ RAFT_NODE_DATA_DIR: '/a' }, ['--data-dir=/b'], []],
  [{ RAFT_NODE_INSECURE: '1' }, ['--data-dir', '--insecure=b'], ['--insecure']],
])('the variables %j beside %j stand for %j', (env, argv, expected) => {
  expect(readVariables(FLAGS, argv, env)).toEqual(expected);
});

it('errors name the variable, but only if the value came from it', () => {
  expect(() => readVariables(FLAGS, [], { RAFT_NODE_INSECURE: 'yes' })).toThrow('RAFT_NODE_INSECURE: Expected true');
  expect(nameVariables('--id and --identity-from-hostname', ['--id=1'])).toBe(
    'RAFT_NODE_ID and --identity-from-hostname',
  );
});

it('the ordinal of the host name gives the id', () => {
  expect(parseHostIdentity('raft-0')).toEqual({ id: '1', name: 'raft-0' });
  expect(parseHostIdentity('eu-1-raft-10.raft.ns-2')).toEqual({ id: '11', name: 'eu-1-raft-10' });
  for (const name of ['raft', 'raft0', 'raft.ns-2', 'raft-1a']) expect(() => parseHostIdentity(name)).toThrow(name);
});

it('placeholders are replaced in --advertise and --tls only', () => {
  const argv = ['--advertise={hostname}.raft:1', '--tls', '{id}.crt,{id}.key', '--name', '--tls={id}'];
  const tokens = readTokens(argv, { tls: { type: 'option' }, name: { type: 'option' } });
  expect(fillPlaceholders(tokens, parseHostIdentity('raft-2')).join(' ')).toBe(
    '--advertise=raft-2.raft:1 --tls 3.crt,3.key --name=--tls={id}',
  );
});
