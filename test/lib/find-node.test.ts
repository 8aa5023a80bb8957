import { describe, expect, it } from 'vitest';
import { findNode, requireNode, suggestNearestName } from '../../src/lib/find-node.ts';

const node = (id: string, name: string | null, url: string) => ({ id, name, url });
const NODES = [
  node('11', 'node1', 'http://127.0.0.1:7600'),
  node('12', 'node2', 'https://raft2.example.com:7600'),
  node('13', 'web', 'http://[::1]:7602'),
  node('14', 'web', 'http://localhost:7603'),
  node('15', '12', 'http://8.0.0.1:7600'),
  node('16', null, ''),
  node('17', 'both4', 'http://127.0.0.1:7604'),
  node('18', 'both6', 'http://[::1]:7604'),
];

describe('a node', () => {
  it.each([
    ['node1', '11'],
    ['12', '12'],
    ['16', '16'],
    ['http://127.0.0.1:7600', '11'],
    ['HTTP://127.0.0.1:7600/', '11'],
    ['127.0.0.1:7600', '11'],
    ['localhost:7600', '11'],
    ['raft2.example.com:7600', '12'],
    ['RAFT2.example.com:7600/', '12'],
    ['localhost:7602', '13'],
    ['127.0.0.1:7603', '14'],
    ['127.0.0.1:7604', '17'],
  ])('is found as %s', (text, id) => {
    expect(findNode(NODES, text)?.id).toBe(id);
  });

  it.each([
    'node3',
    'NODE1',
    '',
    '1',
    'http://raft2.example.com:7600',
    '127.0.0.2:7600',
    '127.0.0.1:7600/x',
    '[::1]:7600',
    // These are other addresses: 8.0.0.1 and 127.0.0.1 only for `URL`.
    '010.0.0.1:7600',
    '127.1:7600',
  ])('is not found as %j', (text) => {
    expect(findNode(NODES, text)).toBeUndefined();
  });

  it.each([
    ['web', '"web" could be 13 at http://[::1]:7602 or 14 at http://localhost:7603. Nothing was done.'],
    ['localhost:7604', '17 at http://127.0.0.1:7604 or 18 at http://[::1]:7604'],
  ])('is not guessed if %s could be several', (text, candidates) => {
    expect(() => findNode(NODES, text)).toThrow(candidates);
  });
});

it('"leader" is the current leader, unless a node has that name', () => {
  const nodes = ['a', 'b', 'leader'].map((name, i) => ({ id: String(i + 1), name, url: '' }));
  expect(requireNode(nodes, 'leader', '2').id).toBe('3');
  expect(requireNode(nodes.slice(0, 2), 'leader', '2').id).toBe('2');
  expect(() => requireNode(nodes.slice(0, 2), 'leader', null)).toThrow(expect.objectContaining({ code: 'no-leader' }));
});

it.each([
  ['nod3', ['Did you mean node3?']],
  ['Ndoe2', ['Did you mean node2?']],
  ['berlni', ['Did you mean berlin?']],
  ['nn5', ['Did you mean n5?']],
  ['node4', []],
  ['node', []],
  ['b', []],
  ['paris', []],
  ['berlin-old', []],
  ['berlin', []],
])('for the unknown name %s, suggests %j', (text, suggestions) => {
  expect(suggestNearestName(['node1', 'node2', 'node3', 'berlin', 'a', 'n5', null], text)).toEqual(suggestions);
});

it('an unknown name stays on the line of its error', () => {
  expect(() => requireNode([{ id: '1', name: 'a', url: '' }], 'x\ny')).toThrow('has no node "x.y". Its nodes are a.');
});
