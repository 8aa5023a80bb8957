import { expect, it } from 'vitest';
import { logIndex, nodeId } from '../../../../src/raft/model/brands.ts';
import { RemovalHistory } from '../../../../src/raft/runtime/telemetry/removals.ts';

function toMembers(ids: string) {
  return [...ids].map((id) => ({ id: nodeId(id), url: `http://host-${Number(id) % 5}`, incarnation: null }));
}

/** Takes `[index, voters, old voters]`. The nodes 3 and 8 have the same address. */
function record(...configurations: readonly (readonly [number, string, string?])[]) {
  const history = new RemovalHistory();
  for (const [index, voters, old] of configurations)
    history.record(logIndex(index), {
      voters: toMembers(voters),
      oldVoters: old ? toMembers(old) : null,
      learners: [],
    });
  return (commitIndex: number) => history.listCommitted(logIndex(commitIndex));
}

it('reports a removal once the configuration without the node is committed', () => {
  const listAt = record([0, '123'], [5, '12', '123'], [6, '12']);
  expect([listAt(5), listAt(6)]).toEqual([[], [{ index: 6, id: '3', url: 'http://host-3' }]]);
});

it.each([
  ['was rolled back', [4, '123']],
  ['was undone', [9, '123']],
  ['left its address to another node', [9, '128']],
] as const)('forgets a removal that %s', (_, next) => {
  expect(record([4, '123'], [6, '12'], next)(9)).toEqual([]);
});

it('does not take an addition that was rolled back for a removal', () => {
  expect(record([4, '12'], [6, '123'], [4, '12'])(9)).toEqual([]);
});

it('forgets a removal if the node is back at another address', () => {
  const history = new RemovalHistory();
  const moved = { id: nodeId('3'), url: 'http://new-host', incarnation: null };
  for (const [index, voters] of [toMembers('123'), toMembers('12'), [...toMembers('12'), moved]].entries())
    history.record(logIndex(index), { voters, oldVoters: null, learners: [] });
  expect(history.listCommitted(logIndex(9))).toEqual([]);
});
