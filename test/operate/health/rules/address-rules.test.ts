import { describe, expect, it } from 'vitest';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import {
  buildObservation,
  type ObservationContext,
  type PeerProbe,
  type ProbeFailure,
  type ProbeResult,
} from '../../../../src/operate/health/observation.ts';
import { planPeerProbes } from '../../../../src/operate/health/peer-probes.ts';
import { nodeId } from '../../../../src/raft/model/brands.ts';
import { member } from '../../../cli/statuses.ts';
import { findProblems, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

/** The answers of three nodes, some of which this machine does not get. */
function answersWith(silences: Readonly<Record<string, ProbeFailure>>): readonly ProbeResult[] {
  return threeNodes().map((each, i) => ({ ...each, response: silences[String(i + 1)] ?? each.response }));
}

function problems(answers: readonly ProbeResult[], context: Partial<ObservationContext> = {}) {
  const found = findProblems(buildObservation(answers, { knownNodes: KNOWN, ...context }, 0), { isLocal: false });
  return found.map(({ code, message }) => [code, message]);
}

/** What node 1 gets from another node. */
function seen(to: string, answer: PeerProbe['response']): PeerProbe {
  return { from: '1', to, response: answer };
}

const NOTHING = { count: 0, p50Ms: null, p99Ms: null, maxMs: null };
const UNRESOLVED: ProbeFailure = { type: 'unresolved', reason: 'the name node-3 is not known' };
const [, , third] = threeNodes();

describe('a node that this machine does not reach', () => {
  it('is shown with the report that another node passes on', () => {
    const report = third?.response ?? UNRESOLVED;
    const observation = buildObservation(
      answersWith({ 3: UNRESOLVED }),
      { knownNodes: KNOWN, peerProbes: [seen('3', report)] },
      0,
    );
    expect(observation.nodes[2]).toMatchObject({ state: 'running', probeFailure: UNRESOLVED });
    expect(problems(answersWith({ 3: UNRESOLVED }), { peerProbes: [seen('3', report)] })).toEqual([
      ['out-of-reach', 'This host cannot reach node3 (the name node-3 is not known), but the other nodes can.'],
    ]);
  });

  it('is asked for through the leader and one more node; without a leader, all are asked about all', () => {
    const asked = (answers: readonly ProbeResult[]) =>
      planPeerProbes(buildObservation(answers, { knownNodes: KNOWN }, 0)).map(({ from, to }) => `${from} ${to}`);
    const alone = { status: { role: 'candidate', leaderId: null } } as const;

    expect(asked(threeNodes())).toEqual([]);
    expect(asked(answersWith({ 3: UNRESOLVED }))).toEqual(['1 3', '2 3']);
    expect(asked(threeNodes({ 1: alone, 2: alone, 3: null }))).toEqual(['1 2', '1 3', '2 1', '2 3']);
  });

  it('can be any of the followers: a leader that answers knows whom it hears', () => {
    const silent: ProbeFailure = { type: 'silent', reason: 'it does not answer' };
    const { leader } = buildObservation(answersWith({ 2: silent, 3: silent }), { knownNodes: KNOWN }, 0);
    expect(leader?.status.id).toBe('1');
    // What the leader said before is outdated if it cannot ask them now, either.
    const peerProbes = [seen('2', silent), seen('3', silent)];
    const gone = buildObservation(answersWith({ 2: silent, 3: silent }), { knownNodes: KNOWN, peerProbes }, 0);
    expect(gone.leader).toBeNull();
  });

  it('has a certificate that is not accepted, if another node says so', () => {
    const refusal: ProbeFailure = { type: 'forbidden', reason: 'its certificate has expired' };
    const answers = threeNodes({ 3: null }).with(2, { url: 'http://node-3', response: refusal });

    expect(problems(answers, { peerProbes: [seen('3', refusal)] })).toEqual([
      ['certificate-refused', 'node3 is running, but node1 cannot connect to it: its certificate has expired.'],
    ]);
    expect(problems(answers)).toEqual([
      ['certificate-refused', 'node3 is running, but this host cannot connect to it: its certificate has expired.'],
    ]);
  });

  it('may be right, if a single node without a leader does not accept its certificate', () => {
    const refusal: ProbeFailure = {
      type: 'forbidden',
      reason: 'its certificate is from an authority that is not trusted here',
      denial: { cause: 'server-untrusted' },
    };
    const alone = { status: { role: 'candidate', leaderId: null } } as const;
    const answers = threeNodes({ 1: alone, 2: null, 3: null }).with(2, {
      url: 'http://node-3',
      response: refusal,
    });
    const peerProbes = [seen('3', refusal)];
    const found = findProblems(buildObservation(answers, { knownNodes: KNOWN, peerProbes }, 0), {
      isLocal: false,
    });

    expect(found.find(({ code }) => code === 'certificate-refused')).toMatchObject({
      message: expect.stringMatching(/^node3 is running, but node1 cannot connect to it: /),
      suggestions: [expect.stringMatching(/^raft tls show FILE .*they need the same authority$/)],
    });
  });
});

it('two names that lead to the same node do not hide the other one', () => {
  // The name node-3 leads to node 1 here, while node 2 reaches the real one.
  const [first, second, third] = threeNodes();
  const answers = [first, second, first && { ...first, url: 'http://node-3' }].flatMap((each) => each ?? []);
  const peerProbes = third === undefined ? [] : [{ ...seen('3', third.response), from: '2' }];
  const overview = buildOverview(buildObservation(answers, { knownNodes: KNOWN, peerProbes }, 0), {
    isLocal: false,
  });

  expect(overview).toMatchObject({ writes: 'accepted', toleratedFailures: 1, leader: '1' });
  expect(overview.nodes.map(({ id, role }) => [id, role])).toEqual([
    ['1', 'leader'],
    ['2', 'follower'],
    ['3', 'follower'],
  ]);
  expect(overview.problems.map(({ message }) => message)).toEqual([
    'This host cannot reach node3 (node1 answers there), but the other nodes can.',
  ]);
});

describe('a node of another cluster at its own address', () => {
  const other = { 3: { status: { clusterId: 'b' } } } as const;

  it('copies the data of the others, or they copy its data', () => {
    const found = findProblems(buildObservation(threeNodes(other), { knownNodes: KNOWN }, 0), { isLocal: false });
    expect(found[0]).toMatchObject({
      code: 'other-cluster',
      nodes: ['node3'],
      suggestions: [
        expect.stringMatching(/^Find out which cluster has your data/),
        expect.stringMatching(/: raft node rejoin --data-dir DIR --server http:\/\/node-1 /),
        expect.stringMatching(/: raft node rejoin --data-dir DIR --server http:\/\/node-3 /),
      ],
    });
  });

  /** Returns each suggested rejoin as `NODE > TARGET`. */
  function listRejoins(changes: Parameters<typeof threeNodes>[0]): readonly string[] {
    const [problem] = findProblems(buildObservation(threeNodes(changes), { knownNodes: KNOWN }, 0), { isLocal: false });
    const pattern = /^To keep the data of node(\d).* stop (.*) and run: .*--server http:\/\/node-\1 /;
    return (problem?.suggestions ?? []).flatMap((line) => {
      const [, target, node] = pattern.exec(line) ?? [];
      return node === undefined ? [] : `${node.match(/\d/g)} > ${target}`;
    });
  }

  it.each([1, 2 ** 32])(
    'may be the one to keep if it has a leader, whether or not index %d is higher',
    (commitIndex) => {
      expect(listRejoins({ 3: { status: { clusterId: 'b', commitIndex } } })).toEqual(['3 > 1', '1,2 > 3']);
    },
  );

  it('is joined only if it has a leader, and joins only a cluster that has one', () => {
    const alone = { status: { role: 'candidate', leaderId: null } } as const;
    expect(listRejoins({ 3: { status: { ...alone.status, clusterId: 'b' } } })).toEqual(['3 > 1']);
    expect(listRejoins({ 1: alone, 2: alone, ...other })).toEqual(['1,2 > 3']);
  });

  it('is not the only choice if the others lack a leader, because they may have the data', () => {
    const alone = { status: { role: 'candidate', leaderId: null } } as const;
    const answers = threeNodes({ 1: alone, 2: alone, ...other });
    const [problem] = findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: false });
    expect(problem?.suggestions.join('\n')).toMatch(
      /--stale.*To keep the data of node1 and node2, first .*node rejoin/s,
    );
  });

  it('is never joined by the nodes of a local cluster', () => {
    const [problem] = findProblems(buildObservation(threeNodes(other), { knownNodes: KNOWN }, 0), { isLocal: true });
    expect(problem?.suggestions.slice(1)).toEqual([expect.stringMatching(/: raft node rejoin node3 /)]);
  });

  it('was started with other --peers, if none of them ever had a leader', () => {
    const fresh = { role: 'candidate', leaderId: null, commitIndex: 0 } as const;
    const answers = threeNodes({
      1: { status: { ...fresh, clusterId: 'a' } },
      2: { status: { ...fresh, clusterId: 'b' } },
      3: null,
    });
    expect(problems(answers, { clusterId: 'a' })).toEqual([
      ['other-cluster', 'node1 and node2 were started with different --peers, so they do not form a cluster.'],
    ]);
  });
});

describe('an address at which somebody else answers', () => {
  const elsewhere = (id: string, clusterId: string) => ({ [id]: { status: { clusterId } } });

  it('is named with the other program', () => {
    const answers = threeNodes({ 3: null }).with(2, {
      url: 'http://node-3',
      response: { type: 'stranger', reason: 'etcd answers at node-3' },
    });
    expect(problems(answers)).toEqual([['other-program', 'node3 is not at its address: etcd answers at node-3.']]);
  });

  it('is named with the other cluster whose node answers there', () => {
    const answers = threeNodes({ 3: { status: { id: nodeId('9'), name: 'node1', clusterId: 'b' } } });
    const [problem, ...others] = problems(answers);
    expect(problem?.[1]).toMatch(
      /^node3 is not at its address: a node of the cluster b answers there: node1, process \d+\.$/,
    );
    expect(others).toEqual([]);
  });

  it('is named with the node of this cluster that has taken it', () => {
    const answers = threeNodes({ 3: { status: { id: nodeId('9'), name: 'new' } } });
    expect(problems(answers)).toContainEqual(['other-program', 'node3 is not at its address: new answers there.']);
  });

  it('may have been given to a new node, so the old one is removed and not the new one stopped', () => {
    const members = ['1', '2', '3', '9'].map((id) =>
      member(id, { isHeard: id !== '3', url: id === '9' ? 'http://node-3' : `http://node-${id}` }),
    );
    const answers = threeNodes({
      1: { status: { members } },
      3: { status: { id: nodeId('9'), name: 'new' } },
    });
    const overviewOf = (all: readonly ProbeResult[]) =>
      buildOverview(buildObservation(all, { knownNodes: KNOWN }, 0), { isLocal: false });
    expect(overviewOf(answers).problems[0]).toMatchObject({
      code: 'other-program',
      suggestions: ['If new has replaced it: raft config remove 3', expect.stringContaining('ss -ltnp')],
    });
    // If the new one stops, there still are four voters.
    const stopped = answers.with(2, { url: 'http://node-3', response: { type: 'refused', reason: '' } });
    expect(overviewOf(stopped).nodes.filter(({ part }) => part === 'voter')).toHaveLength(4);
  });

  it('may be that of a restored copy, which is another cluster; the one with more nodes is meant', () => {
    const answers = threeNodes({
      1: { status: { clusterId: 'restored', leaderId: null, role: 'follower' } },
      2: { status: { role: 'leader', leaderId: '2' } },
      3: { status: { leaderId: '2' } },
    });
    const { writes, problems: found } = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), {
      isLocal: false,
    });
    expect(writes).toBe('accepted');
    expect(found[0]?.message).toMatch(/^node1 belongs to a different cluster than node2 and node3/);
  });

  it('does not make its cluster the one that was asked for: that one knows more of the addresses', () => {
    const [foreign, ...own] = threeNodes({ 1: { status: { id: nodeId('9'), clusterId: 'b', members: [] } } });
    const { nodes } = buildObservation(
      [foreign, ...own].flatMap((each) => each ?? []),
      { knownNodes: [] },
      0,
    );
    expect(nodes.filter(({ report }) => report !== null).map(({ id }) => id)).toEqual(['2', '3']);
  });

  it('does not win by listing the addresses of the cluster that was recovered from its own', () => {
    const recovered = { status: { clusterId: 'recovered', members: [member('1'), member('2')] } };
    const observation = buildObservation(threeNodes({ 1: recovered, 2: recovered }), { knownNodes: [] }, 0);
    expect(buildOverview(observation, { isLocal: false })).toMatchObject({
      writes: 'accepted',
      problems: [{ code: 'other-cluster', nodes: ['node-3'] }],
    });
  });

  it('shows that nodes belong to different clusters, which is why they cannot elect a leader', () => {
    const alone = { role: 'candidate', leaderId: null } as const;
    const answers = threeNodes({
      1: { status: { ...alone, clusterId: 'a' } },
      2: { status: { ...alone, clusterId: 'b' } },
      3: { status: { ...alone, clusterId: 'c' } },
    });
    expect(problems(answers)).toEqual([
      [
        'other-cluster',
        "node2 and node3 belong to a different cluster than node1, so they reject each other's connections.",
      ],
    ]);
  });

  it('tells that the cluster that was asked for does not run', () => {
    const [problem, ...others] = problems(threeNodes(elsewhere('1', 'other')), { clusterId: 'mine' });
    expect(problem?.[0]).toBe('other-cluster');
    expect(problem?.[1]).toContain('No node of this cluster answers, and another cluster uses its addresses');
    expect(others).toEqual([]);
  });
});

it('a member that runs elsewhere and follows the leader, which does not hear it, does not count', () => {
  const peers = [{ id: nodeId('2'), lastContactMs: 9_000, roundTrip: NOTHING, lagMs: 0, snapshotBytes: null }];
  const members = ['1', '2', '3'].map((id) => member(id, { isHeard: id !== '2' }));
  const answers = threeNodes({ 1: { status: { members }, stats: { peers } } }).map((each) =>
    each.url === 'http://node-2' ? { ...each, url: 'http://new-2' } : each,
  );
  const peerProbes = [seen('2', { type: 'refused', reason: 'nothing listens at node-2' })];
  const observation = buildObservation(answers, { knownNodes: KNOWN, peerProbes }, 0);

  expect(problems(answers, { peerProbes })).toEqual([
    ['node-moved', 'node2 is running at http://new-2, but the others expect it at http://node-2.'],
  ]);
  expect(buildOverview(observation, { isLocal: false }).toleratedFailures).toBe(0);
});

it('a member that runs elsewhere is named with the flag that makes the others believe it', () => {
  const alone = { status: { role: 'candidate', leaderId: null } } as const;
  const answers = threeNodes({ 1: alone, 2: alone, 3: null }).map((each) =>
    each.url === 'http://node-2' ? { ...each, url: 'http://new-2' } : each,
  );
  const peerProbes = [seen('2', { type: 'refused', reason: 'nothing listens at node-2' })];

  expect(problems(answers, { peerProbes })[0]).toEqual([
    'node-moved',
    'node2 is running at http://new-2, but the others expect it at http://node-2, and do not vote for it.',
  ]);
  // Two nodes that were started with each other's address.
  const swapped = [seen('2', third?.response ?? UNRESOLVED)];
  expect(problems(answers, { peerProbes: swapped })[0]?.[0]).toBe('node-moved');
  // Another address of the same node, such as a forwarded port.
  expect(problems(answers).map(([code]) => code)).not.toContain('node-moved');
  // The name may lead there, and only the link be cut.
  const byNumber = answers.map((each) => (each.url === 'http://new-2' ? { ...each, url: 'http://10.0.0.2' } : each));
  expect(problems(byNumber, { peerProbes }).map(([code]) => code)).not.toContain('node-moved');
});

it('a member without any data does not vote, and no other node can fail', () => {
  const answers = threeNodes({ 3: { status: { members: [], leaderId: null } } });
  expect(problems(answers)).toEqual([
    ['node-outdated', 'node3 does not vote: it has lost data, or was restored from an older copy.'],
  ]);
});

it('whether writes are possible is not known if only a node that is down was asked', () => {
  const place = { isLocal: false };
  const writes = (probeFailure: ProbeFailure) => {
    const answers = [{ url: 'http://node-3', response: probeFailure }];
    return buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), place).writes;
  };
  expect(writes({ type: 'refused', reason: 'nothing listens at node-3' })).toBe('unknown');
  expect(writes({ type: 'stopped', reason: '' })).toBe('refused');
  expect(buildOverview(buildObservation(threeNodes(), { knownNodes: KNOWN }, 0), place).writes).toBe('accepted');
});

it('a member that was just paused is not called cut off', () => {
  const members = threeNodes({ 3: null })[0]?.response;
  const heard = members?.type === 'report' ? members.report.status.members : [];
  const answers = threeNodes({
    1: { status: { members: heard } },
    3: { status: { role: 'leader', leaderId: '3', term: 0 } },
  });
  const late = answers.map((each) => ({ ...each, isLate: each.url === 'http://node-3' }));

  expect(problems(answers).map(([code]) => code)).toEqual(['partition']);
  expect(problems(late)).toEqual([]);
});

it('two nodes down and a third one cut off are too few voters, although three of five answer', () => {
  const alone = { status: { role: 'candidate', leaderId: null } } as const;
  const answers = threeNodes({ 1: alone, 2: alone, 3: null });
  const cut: ProbeFailure = { type: 'unreachable', reason: 'there is no connection to node-2' };
  const peerProbes = [seen('2', cut), { from: '2', to: '1', response: cut }];

  expect(problems(answers, { peerProbes })).toEqual([
    ['no-quorum', 'No quorum: node3 is down; node2 cannot reach node1. A quorum needs 2 of 3 voters.'],
  ]);
});

describe('a node with another address for the leader', () => {
  const members = (leaderUrl: string, isHeard: boolean | null) => [
    member('1', { url: leaderUrl }),
    member('2', { isHeard: true }),
    member('3', { isHeard }),
  ];
  const answersWhen = (isHeard: boolean) =>
    threeNodes({
      1: { status: { members: members('http://right', isHeard) } },
      3: { status: { leaderId: isHeard ? '1' : null, members: members('http://wrong', null) } },
    });

  it('is told both addresses if it does not follow the leader', () => {
    expect(problems(answersWhen(false))).toEqual([
      [
        'wrong-address',
        'node3 does not follow node1, the leader: it uses the address http://wrong for the leader, not http://right.',
      ],
    ]);
  });

  it('is not a problem if it follows: it may only be a moment behind a change of addresses', () => {
    expect(problems(answersWhen(true))).toEqual([]);
  });
});

describe('two processes with one id', () => {
  const moved = (id: string) => member(id, { url: id === '3' ? 'http://new-3' : `http://node-${id}` });
  const members = ['1', '2', '3'].map(moved);
  const old = ['1', '2', '3'].map((id) => member(id, { url: `http://node-${id}` }));

  it('are told apart by the address in the configuration, and the old copy is named', () => {
    const configuration = { index: 9, phase: 'stable', waitsFor: [] } as const;
    const newer = { status: { members, configuration } };
    const [first, second, third] = threeNodes({ 1: newer, 2: newer, 3: newer });
    const [, , copy] = threeNodes({
      3: { status: { members: old, pid: 77, isOutdated: true, leaderId: null } },
    });
    const answers = [first, second, copy, third && { ...third, url: 'http://new-3' }].flatMap((each) => each ?? []);
    const overview = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: false });
    expect(overview).toMatchObject({
      writes: 'accepted',
      toleratedFailures: 1,
      problems: [
        {
          code: 'node-copied',
          message:
            'Two processes are running as node3: the members use the one at new-3, but there is another at node-3.',
          suggestions: ['Stop the one at node-3, and do not start it again.'],
        },
      ],
    });
  });
});

it.each([
  ['server-without-tls', 'Restart node3 with --tls FILE.'],
  ['client-without-tls', 'Restart node3 with --accept-plain, until all nodes and clients use TLS.'],
] as const)('a node that alone has or lacks TLS needs a flag, not a new certificate', (cause, suggestion) => {
  const answer: ProbeFailure = { type: 'forbidden', reason: '', denial: { cause } };
  const [problem] = findProblems(buildObservation(answersWith({ 3: answer }), { knownNodes: KNOWN }, 0), {
    isLocal: false,
  });
  expect(problem).toMatchObject({
    code: 'certificate-refused',
    suggestions: [suggestion],
  });
});
