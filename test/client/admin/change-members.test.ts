import { expect, it } from 'vitest';
import { hasExactMembers, isSameChangePending } from '../../../src/client/admin/change-members.ts';
import { ChangeInProgressError, RaftError } from '../../../src/lib/errors.ts';
import { parseErrorBody } from '../../../src/net/http/error-body.ts';
import { toErrorBody } from '../../../src/net/http/route.ts';
import { logIndex, nodeId } from '../../../src/raft/model/brands.ts';
import { member, statusOf } from '../../cli/statuses.ts';

const status = statusOf('1', { members: [member('1'), member('2'), member('3', { part: 'learner' })] });
const nodeOf = (id: string) => ({ id: nodeId(id), url: `http://node-${id}` });
const [one, two, three, four] = [nodeOf('1'), nodeOf('2'), nodeOf('3'), nodeOf('4')] as const;

it('a change counts as done only if exactly its members are in force', () => {
  expect(hasExactMembers(status, { voters: [two, one], learners: [three] })).toBe(true);

  const others = [
    { voters: [one, four], learners: [three] },
    { voters: [one, three], learners: [two] },
    { voters: [one, one], learners: [three] },
    { voters: [one, { ...two, url: 'http://node-2:81' }], learners: [three] },
    { voters: [one, two, three], learners: [] },
    { voters: [one, two], learners: [] },
  ];
  expect(others.map((membership) => hasExactMembers(status, membership))).toEqual(others.map(() => false));

  const configuration = { index: 5, phase: 'joint', waitsFor: [] } as const;
  expect(hasExactMembers({ ...status, configuration }, { voters: [one, two], learners: [three] })).toBe(false);
});

it('only an unconditional change waits for the same one, and only if the leader names it', () => {
  const pending = { voters: [one, two], learners: [three] };
  const sent = toErrorBody(new ChangeInProgressError('In progress.', pending, {}));
  const refusal = parseErrorBody(Buffer.from(JSON.stringify(sent)));
  const same = { voters: [two, one], learners: [three], expectIndex: null, isForced: false };
  expect(isSameChangePending(refusal, same)).toBe(true);

  for (const other of [{ learners: [] }, { voters: [one, four] }, { expectIndex: logIndex(4) }, { isDryRun: true }])
    expect(isSameChangePending(refusal, { ...same, ...other }), JSON.stringify(other)).toBe(false);
  expect(isSameChangePending(new RaftError('change-in-progress', 'In progress.'), same)).toBe(false);
});
