import { describe, expect, it } from 'vitest';
import { getInstallationAdvice } from '../../../../src/foreign/etcd/live/installation-advice.ts';
import { parsePrometheusText } from '../../../../src/foreign/etcd/live/metrics.ts';
import { buildEtcdObservation, type MemberPollResult } from '../../../../src/foreign/etcd/live/observation.ts';
import { buildEtcdOverview } from '../../../../src/foreign/etcd/live/overview.ts';
import type { EtcdStatus } from '../../../../src/foreign/etcd/live/responses.ts';
import { renderClusterStatus } from '../../../support/piped.ts';
import { CONTEXT } from './rule-context.ts';

const NAMES = ['m1', 'm2', 'm3'];
const MEMBERS = NAMES.map((name) => {
  return {
    id: name,
    name,
    peerUrls: [`http://${name}:2380`],
    clientUrls: [`http://${name}:2379`],
    isLearner: false,
  };
});

interface Traffic {
  /** From whom it gets messages. Without it, there is only one reading. */
  readonly hears?: readonly string[];
  /** How many messages that keep a connection open come in 3.6 s: 2 or 3 on each of two from each peer. */
  readonly keepAlives?: number;
}

/** A member that answers: whom it follows, and to whom it says that it has a connection. */
function runs(
  name: string,
  leaderId: string | null,
  connected: readonly string[],
  { hears, keepAlives = 8 }: Traffic = {},
): MemberPollResult {
  const status: EtcdStatus = {
    id: name,
    clusterId: 'c',
    version: '3.5.30',
    leaderId,
    term: 2,
    revision: 1,
    commitIndex: 9,
    appliedIndex: 9,
    isLearner: false,
    dbBytes: 20_480,
    dbBytesInUse: 20_480,
    errors: [],
  };
  const peers = NAMES.filter((peer) => peer !== name).map(
    (peer) => `etcd_network_active_peers{Local="${name}",Remote="${peer}"} ${connected.includes(peer) ? 1 : 0}`,
  );
  const readings = (hears === undefined ? [0] : [0, 3_600]).flatMap((atMs) => {
    const received = ['0', ...(hears ?? [])].map(
      (from) => `etcd_network_peer_received_bytes_total{From="${from}"} ${atMs === 0 ? 60 : 60 + 30 * keepAlives}`,
    );
    const leads = `etcd_server_is_leader ${leaderId === name ? 1 : 0}`;
    const metrics = parsePrometheusText(['etcd_server_has_leader 1', leads, ...peers, ...received].join('\n'));
    return metrics === undefined ? [] : { atMs, metrics };
  });
  return { url: `http://${name}:2379`, status, members: MEMBERS, readings };
}

function fails(name: string, type: 'refused' | 'silent' | 'unreachable'): MemberPollResult {
  return { url: `http://${name}:2379`, readings: [], failure: { type, reason: 'it is tested' } };
}

function verdict(...answers: readonly MemberPollResult[]) {
  const past = { leaderForMs: null, events: [] };
  const { writes, leader, problems } = buildEtcdOverview(buildEtcdObservation(answers, 0), past, CONTEXT);
  return { writes, leader, codes: problems.map(({ code }) => code) };
}

function tolerated(...answers: readonly MemberPollResult[]) {
  const past = { leaderForMs: null, events: [] };
  const { toleratedFailures, problems } = buildEtcdOverview(buildEtcdObservation(answers, 0), past, CONTEXT);
  return [toleratedFailures, ...problems.map(({ message }) => message)];
}

describe('a member of etcd that does not answer', () => {
  it('runs if the others get messages from it', () => {
    const hears = ['m2', 'm3'];
    const answers = [runs('m1', 'm1', ['m2', 'm3'], { hears }), fails('m2', 'refused'), fails('m3', 'refused')];
    expect(verdict(...answers)).toEqual({
      writes: 'accepted',
      leader: 'm1',
      codes: ['out-of-reach', 'out-of-reach'],
    });
  });

  it('may have ended if it answered a moment ago, whatever the others have heard', () => {
    const m2 = { ...fails('m2', 'refused'), answeredAtMs: -2_000 };
    const answers = [runs('m1', 'm1', ['m2', 'm3'], { hears: ['m2', 'm3'] }), m2, runs('m3', 'm1', [])];
    expect(tolerated(...answers)[0]).toBe(0);
    expect(verdict(...answers).codes).toEqual(['node-down']);
  });

  it('is down if the others have lost it, too', () => {
    const answers = [runs('m1', null, []), fails('m2', 'refused'), fails('m3', 'silent')];
    expect(verdict(...answers)).toEqual({ writes: 'refused', leader: null, codes: ['no-quorum'] });
  });

  it('may serve the others if the one that answers is cut off as well', () => {
    const answers = [runs('m1', null, []), fails('m2', 'unreachable'), fails('m3', 'unreachable')];
    expect(verdict(...answers)).toEqual({ writes: 'unknown', leader: null, codes: ['out-of-reach'] });
  });
});

describe('what can fail', () => {
  const all = ['m1', 'm2', 'm3'];
  const [follower, leader] = [{ hears: ['m1'] }, { hears: ['m2', 'm3'] }];

  it('is one of three that hear each other', () => {
    const answers = [runs('m1', 'm1', all, leader), runs('m2', 'm1', all, follower)];
    expect(tolerated(...answers, runs('m3', 'm1', all, follower))).toEqual([1]);
  });

  it('is nothing without a machine that has lost its power, although the others say that they are connected to it', () => {
    const answers = [runs('m1', 'm1', all, { hears: ['m2'] }), runs('m2', 'm1', all, follower)];
    expect(tolerated(...answers, fails('m3', 'unreachable'))).toEqual([
      0,
      'm3 does not answer: it is tested, and the other members receive no messages from it.',
    ]);
  });

  it('is nothing if the followers do not hear each other', () => {
    const apart = { ...follower, keepAlives: 6 };
    const answers = [runs('m1', 'm1', all, leader), runs('m2', 'm1', all, apart)];
    expect(tolerated(...answers, runs('m3', 'm1', all, apart))).toEqual([
      0,
      'm2 and m3 receive no messages from each other. If the leader fails, the election may fail too.',
    ]);
  });

  it('is one of three while a member that has just returned makes its connections', () => {
    const late = { ...follower, keepAlives: 6 };
    const back = runs('m3', 'm1', all, late);
    const answers = [runs('m1', 'm1', all, leader), runs('m2', 'm1', all, late)];
    expect(tolerated(...answers, { ...back, readings: back.readings.slice(1) })).toEqual([1]);
  });

  it('is nothing if the leader does not hear a follower that follows it', () => {
    const answers = [runs('m1', 'm1', all, { hears: ['m3'] }), runs('m2', 'm1', all, follower)];
    expect(tolerated(...answers, runs('m3', 'm1', all, follower))).toEqual([
      0,
      'm2 is running, but m1, the leader, gets no answers from it.',
    ]);
  });

  it('is unknown to a member without a leader that still says that it is connected', () => {
    const answers = [runs('m1', null, all, { hears: [] }), fails('m2', 'unreachable'), fails('m3', 'unreachable')];
    expect(tolerated(...answers)).toEqual([0, expect.stringContaining('m1 has no leader.')]);
  });
});

it('a member that was removed is none, although it still runs', () => {
  const left = MEMBERS.slice(0, 2);
  const answers = [runs('m1', 'm1', ['m2']), runs('m2', 'm1', ['m1'])].map((answer) => ({
    ...answer,
    members: left,
  }));
  const old = runs('m3', null, []);
  const status = old.status && { ...old.status, commitIndex: 8 };
  expect(tolerated({ ...old, status }, ...answers)).toEqual([
    0,
    'The member at http://m3:2379 was removed from the cluster, but is still running.',
  ]);
});

it('a database at its quota takes no write, although the alarm was turned off', () => {
  const reached = [0, 300].map((free) => {
    const answer = runs('m1', 'm1', []);
    const metrics = parsePrometheusText('etcd_server_has_leader 1\netcd_server_quota_backend_bytes 16777216');
    const status = answer.status && { ...answer.status, dbBytes: 16_777_216 - free };
    const readings = metrics === undefined ? [] : [{ atMs: 0, metrics }];
    return verdict({ ...answer, members: MEMBERS.slice(0, 1), status, readings });
  });
  expect(reached).toEqual([
    { writes: 'refused', leader: 'm1', codes: ['state-full'] },
    { writes: 'accepted', leader: 'm1', codes: ['quota-near'] },
  ]);
});

describe('a leader of etcd', () => {
  it('that has stepped down is not the one that the others still name', () => {
    const answers = [runs('m1', null, ['m2', 'm3']), runs('m2', 'm1', ['m1']), runs('m3', 'm1', ['m1'])];
    expect(verdict(...answers)).toEqual({ writes: 'refused', leader: null, codes: ['no-leader'] });
  });

  it('without any connection is about to step down', () => {
    const answers = [runs('m1', 'm1', []), runs('m2', 'm1', ['m3']), runs('m3', 'm1', ['m2'])];
    expect(verdict(...answers)).toMatchObject({ writes: 'refused', leader: null });
  });

  it('leads with connections of one direction', () => {
    const answers = [runs('m1', 'm1', ['m2', 'm3']), runs('m2', 'm1', ['m3']), runs('m3', 'm1', ['m2'])];
    expect(verdict(...answers)).toEqual({ writes: 'accepted', leader: 'm1', codes: [] });
  });
});

describe('two leaders', () => {
  const others = [runs('m1', 'm1', ['m2']), runs('m2', 'm1', ['m1'])];
  const m3 = runs('m3', 'm3', []);

  it.each([8, 13])('with a majority each are a split, whichever is ahead: index %i', (commitIndex) => {
    const status = m3.status && { ...m3.status, term: 3, commitIndex };
    const answers = [{ ...m3, status, members: MEMBERS.slice(2) }, ...others];
    expect(verdict(...answers)).toEqual({ writes: 'accepted', leader: 'm1', codes: ['other-cluster'] });
    expect(tolerated(...answers)[1]).toContain('writes to m3 do not reach m1 and m2.');
  });

  it('are not a split if one was deposed', () => {
    const status = m3.status && { ...m3.status, term: 1 };
    expect(verdict({ ...m3, status }, ...others).codes).toEqual(['partition']);
  });
});

it('a given address that fails is reported, unless it may be that of a missing member', () => {
  const [m1, m2, m3] = [runs('m1', 'm1', NAMES), runs('m2', 'm1', NAMES), runs('m3', 'm1', NAMES)];
  expect(tolerated(m1, m2, m3, fails('old', 'refused'))).toEqual([
    1,
    'http://old:2379 is not in the member list, and does not respond: it is tested.',
  ]);
  expect(verdict(m1, m2, fails('m3', 'refused'), fails('alias', 'refused')).codes).toEqual(['node-down']);
});

function advice(...answers: readonly MemberPollResult[]): string {
  const context = { ...CONTEXT, etcdctl: (_: unknown, command: string) => `etcdctl ${command}` };
  const { problems } = buildEtcdOverview(buildEtcdObservation(answers, 0), { leaderForMs: null, events: [] }, context);
  return problems.flatMap(({ suggestions }) => suggestions).join('\n');
}

describe('members without a leader', () => {
  const cut = NAMES.map((name) => runs(name, null, NAMES, { hears: [], keepAlives: 0 }));

  it('are cut off if nothing arrives, although they say that they are connected', () => {
    expect(tolerated(...cut)).toEqual([
      0,
      'Writes are not possible: m1, m2 and m3 are running, but receive no messages from each other.',
    ]);
  });

  it('are not explained by the loss of a minority', () => {
    expect(verdict(...cut.slice(1), fails('m1', 'refused')).codes).toEqual(['node-down', 'partition']);
  });

  it('may wait for their disks if they still name one', () => {
    const answers = NAMES.map((name) => runs(name, name === 'm1' ? null : 'm1', NAMES, { hears: [] }));
    expect(tolerated(...answers)).toEqual([0, expect.stringContaining('do not show why')]);
    expect(advice(...answers)).toContain('on m2 and m3: is the disk hung?');
  });
});

it('a follower that is cut off from all is one problem', () => {
  const answers = [
    runs('m1', 'm1', NAMES, { hears: ['m2'], keepAlives: 4 }),
    runs('m2', 'm1', NAMES, { hears: ['m1'], keepAlives: 4 }),
    runs('m3', null, NAMES, { hears: [], keepAlives: 0 }),
  ];
  expect(tolerated(...answers)).toEqual([0, 'm3 is running, but m1, the leader, gets no answers from it.']);
});

it('a link with TLS is tried with the certificate of a peer', () => {
  const members = MEMBERS.map((member) => ({ ...member, peerUrls: [`https://${member.name}:2380`] }));
  const answers = NAMES.map((name) => ({ ...runs(name, null, []), members }));
  expect(advice(...answers)).toContain('--http1.1 --cacert CA --cert CERT --key KEY https://m2:2380/version');
});

it('a silent address says nothing about the cluster, and may wait for a majority', () => {
  expect(verdict(fails('m1', 'silent')).writes).toBe('unknown');
  expect(advice(fails('m1', 'silent'))).toContain('only once it can reach a quorum');
});

it.each([
  [120, [0], ['The leader changed 6 times in the 2 minutes since m1 started.']],
  [86_400, [0], []],
  [120, [0, 60_000], []],
])(
  'earlier changes of the leader count only if frequent and maybe recent: %i s, readings %j',
  (seconds, times, messages) => {
    const metrics = parsePrometheusText(
      `etcd_server_has_leader 1\netcd_server_leader_changes_seen_total 7\nprocess_start_time_seconds ${-seconds}`,
    );
    const readings = times.flatMap((atMs) => (metrics === undefined ? [] : { atMs, metrics }));
    const answers = NAMES.map((name) => runs(name, 'm1', NAMES)).map((answer) => ({
      ...answer,
      readings,
      status: answer.status && { ...answer.status, term: 8 },
    }));
    expect(tolerated(...answers)).toEqual([1, ...messages]);
  },
);

describe('a follower that misses another one', () => {
  const withLeaderConnectedTo = (connected: readonly string[]) => [
    runs('m1', 'm1', connected, { hears: ['m2', 'm3'] }),
    runs('m2', 'm1', ['m1'], { hears: ['m1'], keepAlives: 4 }),
    runs('m3', 'm1', NAMES, { hears: ['m1'] }),
  ];

  it('is not the cause if nobody can connect to that one', () => {
    const answers = withLeaderConnectedTo(['m2']);
    expect(tolerated(...answers)).toEqual([0, expect.stringContaining('cannot connect to m3 at http://m3:2380.')]);
    expect(advice(...answers)).toContain('http://m3:2380/version');
  });

  it('leads to a new address for a voter, but to a replacement for a learner', () => {
    const answers = withLeaderConnectedTo(['m2']);
    expect(advice(...answers)).toContain('member update m3 --peer-urls=URL');

    const members = MEMBERS.map((member) => ({ ...member, isLearner: member.id === 'm3' }));
    const learnerAdvice = advice(...answers.map((answer) => ({ ...answer, members })));
    expect(learnerAdvice).toMatch(/member remove m3.*member add m3 --peer-urls=URL --learner/s);
    expect(learnerAdvice).not.toContain('member update m3');
  });

  it('is named if the leader can', () => {
    expect(tolerated(...withLeaderConnectedTo(NAMES))[1]).toContain('m2 receives no messages');
  });
});

describe('with m1 and m2 alone', () => {
  const others = [runs('m1', 'm1', ['m2'], { hears: ['m2'] }), runs('m2', 'm1', ['m1'], { hears: ['m1'] })];
  const diagnose = (answers: readonly MemberPollResult[], context = {}) =>
    buildEtcdOverview(buildEtcdObservation(answers, 0), { leaderForMs: null, events: [] }, { ...CONTEXT, ...context });
  const m3 = runs('m3', 'm3', []);
  const restored = { ...m3, members: MEMBERS.slice(2), status: m3.status && { ...m3.status, clusterId: 'd' } };

  it.each([
    ['first', [restored, ...others]],
    ['last', [...others, restored]],
  ])('a member that was restored by itself has split off, if its address is the %s', (_, answers) => {
    expect(tolerated(...answers)).toEqual([
      0,
      expect.stringMatching(/^The cluster has split: cluster d answers at m3:2379/),
    ]);
    expect(renderClusterStatus(diagnose(answers))).toMatch(/^m3 +split off/m);
  });

  it('another cluster at the address of a member that the leader hears is not a split', () => {
    const leader = runs('m1', 'm1', NAMES, { hears: ['m2', 'm3'] });
    expect(verdict(leader, ...others.slice(1), restored).codes).toEqual(['out-of-reach']);
  });

  it.each([
    [-1, 'certificate-refused'],
    [1, 'node-paused'],
  ])('a silent member whose peer certificate ends at %i is %s', (endsMs, code) => {
    const peerCertificates = new Map([['http://m3:2380', { startsMs: -9, endsMs }]]);
    expect(diagnose([...others, fails('m3', 'silent')], { peerCertificates }).problems).toMatchObject([{ code }]);
  });

  it('an expired peer certificate is reported while its connections last', () => {
    const peerCertificates = new Map([['http://m2:2380', { startsMs: -9, endsMs: -1 }]]);
    const { problems } = diagnose([...others, fails('m3', 'refused')], { peerCertificates });
    expect(problems[1]?.message).toBe('The peer certificate of m2 expired on 1969-12-31.');
  });

  it.each([
    ['kubeadm', 'mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd.yaml && '],
    ['k3s', 'systemctl restart k3s'],
    ['rke2', 'systemctl restart rke2-server'],
    ['openshift', 'oc describe co etcd'],
  ] as const)('%s starts a member in its own way', (kind, command) => {
    const { problems } = diagnose([...others, fails('m3', 'refused')], { advice: getInstallationAdvice(kind) });
    expect(problems[0]?.suggestions[0]).toContain(command);
  });
});

describe.each([
  ['wildcard address', 'http://0.0.0.0:2379', false],
  ['wildcard address', 'http://0.0.0.0:2379', true],
  ['loopback address', 'http://localhost:2379', false],
  ['shared by several', 'http://balancer:2379', true],
  ['it is tested', undefined, false],
])('members without a usable address (%s, %s, %s)', (cause, sharedUrl, leadsToFirst) => {
  function observe(connected: readonly string[]) {
    const members = MEMBERS.map((each) => ({ ...each, clientUrls: sharedUrl ? [sharedUrl] : each.clientUrls }));
    const url = sharedUrl ? 'http://m1:2379' : 'http://tunnel:1';
    const first = { ...runs('m1', 'm2', connected, { hears: ['m2'] }), members, url, answeredAtMs: 0 };
    const others = [...new Set(members.flatMap(({ clientUrls }) => clientUrls))].map((each) => ({
      ...(leadsToFirst ? first : fails('', 'refused')),
      url: each,
    }));
    return buildEtcdOverview(buildEtcdObservation([first, ...others], 0), { leaderForMs: null, events: [] }, CONTEXT);
  }

  it('are not called stopped', () => {
    const { writes, nodes, problems } = observe(['m2', 'm3']);
    const problem = {
      code: 'out-of-reach',
      message: expect.stringContaining(cause),
      suggestions: [expect.stringContaining('--endpoints')],
    };
    expect(writes).toBe('accepted');
    expect(problems).toMatchObject([problem, problem]);
    expect(nodes[2]).toMatchObject({ state: 'unreachable', isUnobserved: true });
    expect(nodes[0]?.advertisedUrl === 'http://m1:2379').toBe(sharedUrl === undefined);
  });

  it('are down once their peers have lost them', () => {
    const { nodes, problems } = observe(['m2']);
    expect(problems.map(({ code }) => code)).toEqual(['out-of-reach', 'node-down']);
    expect(nodes[2]?.isUnobserved).toBeUndefined();
  });
});

it('a member that answers at two addresses counts once', () => {
  const run = (name: string) => runs(name, 'm1', NAMES, { hears: NAMES });
  expect(verdict({ ...run('m1'), url: 'http://balancer:2379' }, ...NAMES.map(run)).codes).toEqual([]);
});
