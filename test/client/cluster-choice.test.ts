import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { ClusterChoice } from '../../src/client/cluster-choice.ts';
import { findCandidate, reviewChoice } from '../../src/client/cluster-vote.ts';
import { createDeadlineError, Deadline } from '../../src/client/deadline.ts';
import { computeResponseCounts, type ServerReport, surveyServers } from '../../src/client/survey.ts';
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
const [NODE_2, NODE_3] = ['http://node-2', 'http://node-3'];
const LEFTOVER = answer(NODE, 'c', null);

it.each([
  ['a member that lists the others', [answer(NODE), paused('http://node-2'), down('http://node-3')], 'members', 'c'],
  ['one that lists them but has no leader', [LEFTOVER, paused(NODE_2), down(NODE_3)], 'members', 'c'],
  ['two of three members', [answer(NODE), answer(NODE_2), paused(NODE_3)], 'half', 'c'],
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
  beforeEach(() => void vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] }));
  afterEach(() => void vi.useRealTimers());

  function createChoice(warn?: () => void, answers = reports): ClusterChoice {
    const choice = new ClusterChoice({ servers: listServers(answers) }, warn);
    // A closed choice sends no requests of its own.
    choice.close();
    return choice;
  }

  async function surveyFor(choice: ClusterChoice, ms: number, answers = reports): Promise<string | undefined> {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 500)
      await choice.survey(async () => {
        vi.advanceTimersByTime(500);
        return answers;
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

  const leftoverReports = [LEFTOVER, paused(NODE_2), down(NODE_3)];

  it('a node without a leader that lists them wins at once, without a warning', async () => {
    const warn = vi.fn();
    const choice = createChoice(warn, leftoverReports);

    expect(await surveyFor(choice, 500, leftoverReports)).toBe('c');
    expect(warn).not.toHaveBeenCalled();
  });

  it.each([
    ['a leader', [answer(NODE), down(B), down(C)]],
    ['the last node of a cluster', [LEFTOVER, down(NODE_2), down(NODE_3)]],
  ])('%s wins in one survey if they refuse connections instead', async (_name, answers) => {
    expect(await surveyFor(createChoice(vi.fn(), answers), 500, answers)).toBe('c');
  });

  it.each([2_500, 5_000])('surveys with a timeout of %i ms end when the wait does', async (timeoutMs) => {
    const choice = createChoice(vi.fn());
    const fetchReport = async (server: string): Promise<ServerReport> =>
      server === NODE ? answer(NODE) : new Promise((resolve) => setTimeout(resolve, timeoutMs, paused(server)));
    const survey = () => choice.survey(() => surveyServers([NODE, B, C], fetchReport, 100, choice.surveyCutoffMs));
    void survey().then(survey);

    await vi.advanceTimersByTimeAsync(2_999);
    expect(choice.id).toBeUndefined();
    await vi.advanceTimersByTimeAsync(1);
    expect(choice.id).toBe('c');
  });

  it('a survey that is too short for any answer does not restart the wait', async () => {
    const choice = createChoice(vi.fn());
    await surveyFor(choice, 2_000);
    await choice.survey(async () => listServers(reports).map(paused));

    expect(await surveyFor(choice, 1_000)).toBe('c');
  });

  it.each([
    ['command', 500, reports, 'no-leader', /^The timeout .* waits 3 s for its other addresses. Nothing was written.$/],
    ['stale read', 500, reports, 'unreachable', /^The timeout .* waits 3 s/],
  ] as const)('a %s that times out after %i ms says why', async (kind, timeoutMs, answers, code, message) => {
    const choice = createChoice(vi.fn(), answers);
    const deadline = new Deadline(timeoutMs, undefined);
    while (!deadline.isExpired) {
      const seen = await choice.survey(async () => {
        vi.advanceTimersByTime(500);
        return answers;
      });
      deadline.recordResponseCounts(computeResponseCounts(seen, listServers(answers).length));
    }

    expect(createDeadlineError(kind, deadline, undefined)).toMatchObject({
      code,
      message: expect.stringMatching(message),
    });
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
