import { describe, expect, it } from 'vitest';
import { diagnose } from '../../../../src/operate/health/diagnose.ts';
import { buildObservation, type ProbeResult } from '../../../../src/operate/health/observation.ts';
import { nodeId, term } from '../../../../src/raft/model/brands.ts';
import type { ServiceStats } from '../../../../src/raft/stats.ts';
import { member, statusOf } from '../../../cli/statuses.ts';
import { latency, statsWith } from '../reports.ts';

/** Node 1 leads, unless links are cut. */
interface Sickness {
  readonly roundTrips?: (ends: readonly string[]) => readonly number[];
  readonly isCut?: (ends: readonly string[]) => boolean;
  readonly lacksEntries?: (id: string) => boolean;
  readonly stats?: (id: string) => Partial<ServiceStats>;
  readonly isOldRelease?: boolean;
  /** Whether each follower led a minute ago. */
  readonly hasRotated?: boolean;
}

const FAST = [1, 1, 1, 1, 1, 1];
const SLOW = FAST.map(() => 400);
const LOSSY = [1, 210, 1, 1, 630, 1];
const TRANSFER = 'raft leader transfer';
const { latencies, queues, atMs } = statsWith();
const STARVED = { latencies: { ...latencies, loopDelay: latency(2, 300) } };
const QUEUING = { queues: { ...queues, proposals: 400 } };
const STALLED = { ...QUEUING, history: { commandsPerSecond: [0], commitP99Ms: [] } };

const around = (id: string, samples: readonly number[]) => (ends: readonly string[]) =>
  ends.includes(id) ? samples : FAST;
const only = (sickId: string, stats: Partial<ServiceStats>) => (id: string) => (id === sickId ? stats : {});
const syncsIn = (ms: number) => ({ latencies: { ...latencies, disk: latency(ms) } });

function buildResult(id: string, ids: readonly string[], sickness: Sickness): ProbeResult {
  const { roundTrips = () => FAST, isCut, lacksEntries, isOldRelease, hasRotated } = sickness;
  const others = ids.filter((other) => other !== id).map(nodeId);
  const links = others.map((other) => {
    const ageMs = isCut?.([id, other]) ? 9_000 : 5;
    const link = { id: other, greetedForMs: 60_000, reachedMs: ageMs, acceptedMs: ageMs };
    return isOldRelease ? link : { ...link, roundTripsMs: roundTrips([id, other]) };
  });
  const peers = (id === '1' ? others : []).map((other) => {
    const samples = roundTrips([id, other]);
    const roundTrip = latency(Math.min(...samples), Math.max(...samples)).recent;
    return { id: other, lastContactMs: 5, roundTrip, lagMs: lacksEntries?.(other) ? 9_000 : 0, snapshotBytes: null };
  });
  const events = (hasRotated ? [id, '1'] : []).map(
    (leader, i) => ({ type: 'leader', atMs: atMs - 60_000, leaderId: nodeId(leader), term: term(i + 1) }) as const,
  );
  const writes = { count: 0, entries: 0, bytes: 0 };
  const leaderId = isCut ? null : '1';
  const status = statusOf(id, {
    leaderId,
    role: id === leaderId ? 'leader' : 'follower',
    members: ids.map((each) => member(each)),
    lastIndex: lacksEntries?.(id) ? 9 : 409,
  });
  const stats = statsWith({ electionTimeoutMs: 1_000, links, peers, events, writes, ...sickness.stats?.(id) });
  return { url: `http://node-${id}`, response: { type: 'report', report: { status, stats } } };
}

describe.each([3, 5])('%i nodes', (size) => {
  const ids = ['1', '2', '3', '4', '5'].slice(0, size);
  const names = ids.map((id) => `node${id}`);

  /** Lists each problem with its nodes, and each transfer, which must be the first suggestion. */
  function summarize(sickness: Sickness): readonly string[] {
    const results = ids.map((id) => buildResult(id, ids, sickness));
    const { problems, steps } = diagnose(buildObservation(results, { knownNodes: [] }, 0), { isLocal: true });
    const transfers = steps.filter(({ action }) => action === 'transfer');
    for (const { command, problem = 0 } of transfers) expect(problems[problem]?.suggestions[0]).toBe(command);
    return [
      ...problems.map(({ code, nodes }) => [code, ...nodes].join(' ')),
      ...transfers.flatMap(({ command }) => command ?? []),
    ];
  }

  it('distance within the timeout and a single interruption are no problem', () => {
    expect(summarize({ roundTrips: around('1', [150, 160, 190, 150]) })).toEqual([]);
    expect(summarize({ roundTrips: around('1', [1, 2_300, 1_300, 300, 1, 1]) })).toEqual([]);
  });

  describe.each(Object.entries({ slow: SLOW, lossy: LOSSY }))('%s links', (_, samples) => {
    const roundTrips = around('1', samples);

    it('are blamed on their common end', () => {
      expect(summarize({ roundTrips })).toEqual(['slow-network node1', TRANSFER]);
      expect(summarize({ roundTrips, stats: only('1', QUEUING) })).toEqual(['slow-network node1', TRANSFER]);
      expect(summarize({ roundTrips: around('3', samples) })).toEqual(['slow-network node3']);
    });

    it('get no transfer if they are everywhere, or follow the leader', () => {
      expect(summarize({ roundTrips: () => samples })).toEqual([`slow-network ${names.join(' ')}`]);
      expect(summarize({ roundTrips, hasRotated: true })).toEqual(['slow-network node1']);
    });
  });

  it('slow links get no transfer if those of the followers are unknown', () => {
    expect(summarize({ roundTrips: around('1', SLOW), isOldRelease: true })).toEqual(['slow-network node1']);
  });

  it('a starved leader gets a transfer, unless the others fare no better', () => {
    expect(summarize({ stats: only('1', STARVED) })).toEqual(['starved node1', TRANSFER]);
    expect(summarize({ stats: only('1', STARVED), hasRotated: true })).toEqual(['starved node1']);
    expect(summarize({ stats: () => STARVED })).toEqual(names.map((name) => `starved ${name}`));
  });

  it('a slow disk gets no transfer if the others are almost as slow', () => {
    expect(summarize({ stats: (id) => syncsIn(id === '1' ? 42 : 38) })).toEqual(['slow-disk node1']);
  });

  it('a transfer avoids a node with another sickness', () => {
    expect(summarize({ stats: only('1', syncsIn(300)), roundTrips: around('2', SLOW) })).toContain(`${TRANSFER} node3`);
    expect(summarize({ stats: only('2', syncsIn(300)), roundTrips: around('1', SLOW) })).toContain(`${TRANSFER} node3`);
  });

  it('lost entries are blamed on the leader, which gets a transfer if that can help', () => {
    const sickness = { lacksEntries: (id: string) => id !== '1', stats: only('1', STALLED) };

    expect(summarize(sickness)).toEqual(['partition node1', TRANSFER]);
    expect(summarize({ ...sickness, hasRotated: true })).toEqual(['partition node1']);
  });

  it('a follower that gets no entries is named', () => {
    const results = ids.map((id) => buildResult(id, ids, { lacksEntries: (each) => each === '2' }));

    expect(diagnose(buildObservation(results, { knownNodes: [] }, 0), { isLocal: true }).problems).toMatchObject([
      { nodes: ['node2'], message: expect.stringContaining('node2 gets no entries from node1') },
    ]);
  });

  it('a queue behind hung followers is no overload', () => {
    const stats = (id: string) => (id === '1' ? STALLED : { writingForMs: 9_000 });

    expect(summarize({ lacksEntries: (id) => id !== '1', stats })).toEqual(
      names.slice(1).map((name) => `slow-disk ${name}`),
    );
  });

  it('cut links are named without a leader', () => {
    expect(summarize({ isCut: (ends) => !ends.includes('1') })).toEqual([
      `partition ${names.slice(1).join(' ')}`,
      'no-leader',
    ]);
  });
});
