import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { ClusterChoice } from '../../src/client/cluster-choice.ts';
import { findCandidate, reviewChoice } from '../../src/client/cluster-vote.ts';
import type { ServerReport } from '../../src/client/survey.ts';
import { createUnexpectedStatusError } from '../../src/client/transport/response-outcome.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { member, statusOf } from '../cli/statuses.ts';

const error = new RaftError('unreachable', 'No answer.');
const down = (server: string): ServerReport => ({ server, type: 'silent', error, isRefused: true });
const paused = (server: string): ServerReport => ({ server, type: 'silent', error, isRefused: false });
const badGateway = (server: string): ServerReport => ({
  server,
  type: 'no-status',
  error: createUnexpectedStatusError(server, 502),
});
const answer = (server: string, clusterId = 'c', leaderId: string | null = '1'): ServerReport => ({
  server,
  type: 'status',
  status: { ...statusOf('1', { members: ['1', '2', '3'].map((id) => member(id)) }), clusterId, leaderId },
});
const listServers = (reports: readonly ServerReport[]) => reports.map(({ server }) => server);
const [NODE, A, B, C] = ['http://node-1', 'http://a', 'http://b', 'http://c'];

it.each([
  ['a member that lists the others', [answer(NODE), paused('http://node-2'), down('http://node-3')], 'half', 'c'],
  ['a member that does not list them', [answer(NODE), down(B), down(C)], 'others-down', undefined],
  ['such a member without a leader', [answer(NODE, 'c', null), down(B), down(C)], 'none', undefined],
  ['a proxy beside two that are down', [answer(A), down(B), badGateway(C)], 'aliases', 'c'],
  ['an alias beside two that may be pausing', [answer(A), paused(B), paused(C)], 'others-silent', undefined],
  ['one of two clusters', [answer(A), answer(B, 'other'), down(C)], 'none', undefined],
])('an answer from %s', async (_name, reports, support, idForJoiningNode) => {
  const servers = listServers(reports);
  const choice = new ClusterChoice({ servers });
  await choice.survey(async () => reports);

  expect([findCandidate(servers, reports)?.support, choice.id]).toEqual([support, idForJoiningNode]);
});

it.each([
  ['c', 'provisional'],
  ['c c d', 'provisional'],
  ['c c c d d', 'confirmed'],
  ['c d', 'contested'],
  ['c c d d', 'contested'],
  ['d', 'contested'],
])('the answers "%s" at five addresses leave the choice of c %s', (ids, expected) => {
  const servers = [1, 2, 3, 4, 5].map((n) => `http://host-${n}`);
  const reports = ids.split(' ').map((id, n) => answer(`http://host-${n + 1}`, id));

  expect(reviewChoice('c', servers, reports).type).toBe(expected);
});

describe('beside two silent addresses', () => {
  const reports = [answer(NODE), paused(B), paused(C)];
  beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
  afterEach(() => void vi.useRealTimers());

  function createChoice(warn?: () => void): ClusterChoice {
    const choice = new ClusterChoice({ servers: listServers(reports) }, warn);
    // A closed choice sends no requests of its own.
    choice.close();
    return choice;
  }

  async function surveyFor(choice: ClusterChoice, ms: number): Promise<string | undefined> {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 500)
      await choice.survey(async () => {
        vi.advanceTimersByTime(500);
        return reports;
      });
    return choice.id;
  }

  it('a leader does not win during a pause of two seconds, but wins one of ten with a warning', async () => {
    const warn = vi.fn();
    const choice = createChoice(warn);

    expect(await surveyFor(choice, 2_500)).toBeUndefined();
    expect(await surveyFor(choice, 1_000)).toBe('c');
    expect(await surveyFor(choice, 6_500)).toBe('c');
    expect(warn).toHaveBeenCalledOnce();
  });

  it('two separate pauses do not add up', async () => {
    const choice = createChoice(() => {});
    await surveyFor(choice, 2_000);
    vi.advanceTimersByTime(60_000);

    expect(await surveyFor(choice, 2_000)).toBeUndefined();
  });

  it('a node that joins makes no provisional choice', async () => {
    expect(await surveyFor(createChoice(), 10_000)).toBeUndefined();
  });
});
