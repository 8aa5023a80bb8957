import { describe, expect, it } from 'vitest';
import type { BlockedLink } from '../../../../src/lib/link-faults.ts';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { HealedLinkFilter } from '../../../../src/operate/health/healing-links.ts';
import {
  buildObservation,
  type ObservationContext,
  type ProbeResult,
} from '../../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { nodeId } from '../../../../src/raft/model/brands.ts';
import type { LinkStats } from '../../../../src/raft/stats.ts';
import { latency, statsWith, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}:7600` }));

type Broken = Readonly<Record<string, Partial<LinkStats>>>;

/** The links of a node that has run for an hour. */
function linksOf(id: string, broken: Broken = {}): { readonly links: readonly LinkStats[] } {
  const others = ['1', '2', '3'].filter((other) => other !== id);
  return {
    links: others.map((other) => ({
      id: nodeId(other),
      greetedForMs: 3_600_000,
      reachedMs: 400,
      acceptedMs: 400,
      ...broken[other],
    })),
  };
}

/** Three nodes, of which node 1 leads. `broken` has the links that are not as usual, by the node that reports them. */
function overviewOf(
  broken: Readonly<Record<string, Broken>>,
  context: Partial<ObservationContext> = {},
  isLate: (answer: ProbeResult) => boolean = () => false,
): ClusterOverview {
  const stats = (id: string) => ({ stats: linksOf(id, broken[id]) });
  const answers = threeNodes({ 1: stats('1'), 2: stats('2'), 3: stats('3') }).map((answer) => ({
    ...answer,
    url: `${answer.url}:7600`,
    isLate: isLate(answer),
  }));
  return buildOverview(buildObservation(answers, { knownNodes: KNOWN, ...context }, 0), { isLocal: true });
}

const CUT = { reachedMs: 60_000, acceptedMs: 60_000 };

describe('two followers that do not reach each other', () => {
  const broken = { 2: { 3: CUT }, 3: { 2: CUT } };

  it('cannot replace the leader, so no node can fail', () => {
    expect(overviewOf({})).toMatchObject({ canWrite: true, toleratedFailures: 1, problems: [] });
    expect(overviewOf(broken)).toMatchObject({
      canWrite: true,
      canElect: true,
      toleratedFailures: 0,
      problems: [
        {
          code: 'partition',
          nodes: ['node2', 'node3'],
          message:
            'node2 and node3 cannot reach each other within a second. If node1, the leader, fails, the others may not be able to elect another one.',
          suggestions: [
            'curl -m 2 http://node-3/raft/id   # on node2: does it answer within a second?',
            'Make sure that node2 can connect to node-3:7600, and node3 to node-2:7600: check firewalls, routes and packet loss.',
          ],
        },
      ],
    });
  });

  it('are connected again by the command that ends a partition, if one has cut them', () => {
    expect(overviewOf(broken, { isCutByUser: true }).problems).toMatchObject([
      { code: 'partition', suggestions: ['raft cluster heal'] },
    ]);
  });
});

it('a link that is broken in one direction is named with it, and the other one is enough for an election', () => {
  const { toleratedFailures, problems } = overviewOf({ 2: { 3: CUT } });
  // If both have been restarted since, node 2 cannot tell node 3 from a copy.
  const mistrusted = overviewOf({ 2: { 3: CUT }, 3: { 2: { acceptedMs: null } } });

  expect(toleratedFailures).toBe(1);
  expect(problems).toMatchObject([
    {
      code: 'partition',
      message: 'node2 cannot reach node3 within a second, although node3 can reach node2.',
    },
  ]);
  expect(mistrusted).toMatchObject({
    toleratedFailures: 0,
    problems: [{ message: expect.stringMatching(/although node3 can reach node2\. If node1, the leader, fails/) }],
  });
  expect(overviewOf({ 3: { 1: CUT } }).problems).toMatchObject([
    { message: 'node3 cannot reach node1 within a second, although node1 can reach node3.' },
  ]);
});

describe('a link is not called broken', () => {
  it('just after the user has healed it, until the node has greeted the other one again', () => {
    const healing = new HealedLinkFilter();
    const cut = { from: 'http://node-2', to: 'http://node-3' };
    const answers = threeNodes({ 1: { stats: linksOf('1') }, 2: { stats: linksOf('2', { 3: CUT }) } });
    const problems = (userCuts: readonly BlockedLink[], nowMs: number) =>
      buildOverview(buildObservation(healing.dropStaleLinks(answers, userCuts, nowMs), { knownNodes: KNOWN }, 0), {
        isLocal: true,
      }).problems;

    expect(problems([cut], 0)).toMatchObject([{ code: 'partition' }]);
    expect(problems([], 1_000)).toEqual([]);
    expect(problems([], 2_000)).toEqual([]);
    expect(problems([], 4_000)).toMatchObject([{ code: 'partition' }]);
  });

  const silent = { greetedForMs: 3_600_000, reachedMs: 60_000, acceptedMs: 60_000 };
  const fresh = { greetedForMs: 500, reachedMs: null, acceptedMs: null };

  it('while a node has just started, or goes on after a pause', () => {
    const started = overviewOf({ 2: { 3: silent }, 3: { 1: fresh, 2: fresh } });
    expect(started).toMatchObject({ toleratedFailures: 1, problems: [] });
    const resumed = { greetedForMs: 0, reachedMs: 60_000, acceptedMs: 60_000 };
    expect(overviewOf({ 3: { 1: resumed, 2: resumed } }).problems).toEqual([]);
  });

  it('if one of its nodes was paused a moment ago, and has not taken back its last report', () => {
    const isLate = ({ url }: ProbeResult) => url === 'http://node-3';
    expect(overviewOf({ 2: { 3: silent } }, {}, isLate).problems).toEqual([]);
  });
});

it('without a leader, voters that do not reach each other are too few', () => {
  const alone = { role: 'candidate', leaderId: null } as const;
  const answers = threeNodes({
    1: null,
    2: { status: alone, stats: linksOf('2', { 3: CUT }) },
    3: { status: alone, stats: linksOf('3', { 2: CUT }) },
  });
  const overview = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true });

  expect(overview.canElect).toBe(false);
  expect(overview.problems[0]?.message).toBe(
    'No quorum: node1 is down; node3 cannot reach node2. A quorum needs 2 of 3 voters.',
  );
});

it('without a leader, nodes that are all apart are not called cut off from one of them', () => {
  const alone = { role: 'candidate', leaderId: null } as const;
  const cutFrom = (id: string, ...others: readonly string[]) => ({
    status: alone,
    stats: linksOf(id, Object.fromEntries(others.map((other) => [other, CUT]))),
  });
  const answers = threeNodes({
    1: cutFrom('1', '2', '3'),
    2: cutFrom('2', '1', '3'),
    3: cutFrom('3', '1', '2'),
  });
  const overview = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true });

  expect(overview.problems[0]?.message).toBe(
    'No quorum: node1, node2 and node3 cannot reach each other. A quorum needs 2 of 3 voters.',
  );
});

it('a slow leader is to hand over only if another node would be heard', () => {
  const { latencies } = statsWith();
  const slow = { stats: { latencies: { ...latencies, disk: latency(100) }, ...linksOf('1') } };
  const suggestionsWith = (broken: Broken) => {
    const answers = threeNodes({ 1: slow, 2: { stats: linksOf('2', broken) }, 3: null });
    const { problems } = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), {
      isLocal: true,
    });
    return problems.find(({ code }) => code === 'slow-disk')?.suggestions;
  };

  expect(suggestionsWith({})).toContain('raft leader transfer');
  expect(suggestionsWith({ 1: CUT })).not.toContain('raft leader transfer');
});
