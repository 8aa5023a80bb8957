import { describe, expect, it } from 'vitest';
import { LiveArea } from '../../../src/cli/io/live-area.ts';
import { buildConfigReport } from '../../../src/cli/members/config-report.ts';
import { renderChangeProgress } from '../../../src/cli/members/membership-command.ts';
import {
  buildClusterView,
  getNodeNameOrId,
  requireKnownNode,
  requireLeader,
} from '../../../src/client/admin/cluster-view.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { renderConfigReport } from '../../support/piped.ts';
import { member, statusOf } from '../statuses.ts';

const MEMBERS = [
  member('1'),
  member('2', { part: 'leaving', isHeard: false, matchIndex: 5 }),
  member('10', { part: 'joining', matchIndex: 8 }),
];
const JOINT = { index: 8, phase: 'joint', waitsFor: ['2'] } as const;
const leader = statusOf('1', { members: MEMBERS, configuration: JOINT });
const follower = (id: string) =>
  statusOf(id, { role: 'follower', leaderId: '1', members: MEMBERS, configuration: JOINT });
const answer = (status: ReturnType<typeof statusOf>) => ({ url: `http://node-${status.id}`, status });

describe('a view of a cluster', () => {
  it('knows each node once, by its name, its id and its address, in the order of the names', () => {
    const view = buildClusterView(
      [answer(leader), answer(follower('10')), { url: 'http://node-2', status: undefined }],
      [{ id: '7', name: 'node7', url: 'http://node-7' }],
    );

    expect(view.known.map(({ id, name }) => [id, name])).toEqual([
      ['1', 'node1'],
      ['2', null],
      ['7', 'node7'],
      ['10', 'node10'],
    ]);
    for (const text of ['node10', '10', 'http://node-10', 'http://node-10/'])
      expect(requireKnownNode(view, text).id).toBe('10');
    expect([getNodeNameOrId(view, '10'), getNodeNameOrId(view, '2')]).toEqual(['node10', '2']);
    expect(() => requireKnownNode(view, 'node9')).toThrow(
      /has no node "node9"\. Its nodes are node1, 2, node7, node10/,
    );
  });

  it('without a leader has the newest configuration that a node knows', () => {
    const old = statusOf('1', { role: 'follower', leaderId: null, term: 9 });
    const blank = statusOf('3', { role: 'follower', leaderId: null, members: [] });
    const view = buildClusterView([answer(old), answer({ ...follower('2'), leaderId: null }), answer(blank)], []);

    expect([view.leader, view.membersSource?.id]).toEqual([undefined, '2']);
  });
});

describe('a view without a leader', () => {
  it('counts voters, not addresses', () => {
    const alone = { ...leader, leaderId: null, role: 'candidate' as const };
    const answers = [
      answer(alone),
      { url: 'http://localhost', status: alone },
      // Node 2 has moved: the directory has its old address, the members have its new one.
      { url: 'http://old-2', status: undefined },
      { url: 'http://node-2', status: undefined },
      { url: 'http://nobody-knows', status: undefined },
    ];
    const view = buildClusterView(answers, [{ id: '2', name: 'node2', url: 'http://old-2' }]);

    expect(() => requireLeader(view)).toThrow('No leader: 1 of 3 voters answered. Nothing was changed.');
  });
});

describe('raft config get', () => {
  it('has the shape that scripts rely on', () => {
    const view = buildClusterView([answer(leader), answer(follower('10'))], []);

    expect(view.leader?.id).toBeUndefined();
    expect(buildConfigReport(view, requirePresent(view.membersSource, 'a source'))).toMatchObject({ leader: null });

    const followed = buildClusterView([answer(leader), answer(follower('10')), answer(follower('2'))], []);
    expect(buildConfigReport(followed, leader)).toEqual({
      index: 8,
      phase: 'joint',
      waitsFor: ['2'],
      leader: '1',
      saidBy: '1',
      members: [
        { id: '1', name: 'node1', url: 'http://node-1', part: 'voter', heard: true, matchIndex: 9, lag: 0 },
        {
          id: '2',
          name: 'node2',
          url: 'http://node-2',
          part: 'leaving',
          heard: false,
          matchIndex: 5,
          lag: 4,
        },
        {
          id: '10',
          name: 'node10',
          url: 'http://node-10',
          part: 'joining',
          heard: true,
          matchIndex: 8,
          lag: 1,
        },
      ],
    });
  });

  it('describes the phase of a change, and names the nodes that it waits for', () => {
    const view = buildClusterView([answer(leader), answer(follower('10')), answer(follower('2'))], []);
    const text = renderConfigReport(buildConfigReport(view, leader), view);

    expect(text).toMatch(/^node10 +joining +yes +8 +1 /m);
    expect(text).toContain('Configuration 8, joint. Decisions need majorities of both');
    expect(text).toContain('Waiting for node2.');
    expect(text).not.toContain('no leader');
  });

  it('shows no lag for a member that the leader has not reached', () => {
    const status = statusOf('1', {
      members: [member('1'), member('2', { isHeard: false, matchIndex: 0 }), member('3')],
    });
    const view = buildClusterView([answer(status), answer({ ...status, id: '3', role: 'follower' })], []);

    expect(renderConfigReport(buildConfigReport(view, status), view)).toMatch(/^2 +voter +no +- +- /m);
  });

  it('without a leader names the node that reported it', () => {
    const view = buildClusterView([answer({ ...follower('2'), leaderId: null })], []);
    const text = renderConfigReport(buildConfigReport(view, requirePresent(view.membersSource, 'a source')), view);

    expect(text).toContain('No leader. node2 reported this configuration');
    expect(text).toMatch(/^1 +voter +- +- +- /m);
  });
});

describe('the progress of a change', () => {
  const view = buildClusterView([answer(leader), answer(follower('10'))], []);

  it('shows how much of the log each new voter has copied', () => {
    const members = [member('1'), member('4', { part: 'learner', matchIndex: 250 }), member('5', { matchIndex: null })];
    const configuration = { index: 2, phase: 'catching-up', waitsFor: ['4', '5'] } as const;

    expect(renderChangeProgress(statusOf('1', { lastIndex: 1000, members, configuration }), view)).toEqual([
      'catching-up: New voters are catching up with the leader.',
      '  waiting for 4: 250 of 1000 entries',
      '  waiting for 5: 0 of 1000 entries',
    ]);
  });

  it('says which new voter has yet to show its results, as config get does', () => {
    const configuration = { index: 2, phase: 'catching-up', waitsFor: ['4'], unproven: ['4'] } as const;
    const status = statusOf('1', { members: [member('1'), member('4', { part: 'learner' })], configuration });

    expect(renderChangeProgress(status, view)[1]).toContain("4 to show that it computes the leader's results");
    expect(String(renderConfigReport(buildConfigReport(view, status), view))).toContain('4 has yet to show');
  });

  it('names the nodes that a phase waits for', () => {
    expect(renderChangeProgress(leader, view)).toEqual([
      'joint: Decisions need majorities of both the old and the new voters.',
      '  waiting for 2',
    ]);
  });

  it('is replaced in place, cut to the width of the terminal, and removed at the end', () => {
    const written: string[] = [];
    const area = new LiveArea({ columns: 11, write: (text) => written.push(text) });

    area.show(['one line that is too long', '░░']);
    area.show(['another']);
    area.clear();
    area.clear();

    expect(written).toEqual(['one line t\n░░\n', '\u001b[2A\r\u001b[Janother\n', '\u001b[1A\r\u001b[J']);
  });
});
