import { describe, expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { DISK_RESERVE_BYTES } from '../../../src/lib/limits.ts';
import { DAY_MS } from '../../../src/lib/time.ts';
import { defineMachine } from '../../../src/machines/defined/definition.ts';
import { decodeResponse, encodeCall } from '../../../src/machines/defined/protocol.ts';
import { Timers } from '../../../src/machines/defined/timers.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus } from '../../../src/testing/sim/node.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { createExpire, defineHolds, findFirstDeadline, type HoldsState } from '../../support/holds.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** The time for a check of the timers, a round of replication and a disk write. */
const PROMPT_MS = 30;

/** A change of the wall clock is noticed within this time. */
const CLOCK_CHECK_MS = 1_000;

async function startHolds(definition: unknown = defineHolds(), { size = 3, diskMsMax = 1 } = {}) {
  const running = { definition };
  const lines: string[] = [];
  const cluster = new SimCluster({
    seed: 1,
    size,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax,
    limits: {},
    createMachine: () => toDefinedType(running.definition).create(),
    log: (_, text) => lines.push(text),
  });
  for (const node of cluster.nodes) cluster.start(Object.assign(node, { wallOffsetMs: 100 * DAY_MS }));
  const getServer = async () => serverOf(await nextLeader(cluster));
  const call = async (name: string, input: unknown) => {
    const result = await outcomeOf(cluster, (await getServer()).command(encodeCall('holds', name, input)));
    return decodeResponse(Object(result).response);
  };
  const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  return {
    cluster,
    lines,
    leader: await nextLeader(cluster),
    call,
    run,
    hold: async (ms: number, ...ids: string[]) => Number(await call('hold', { ids, ms })),
    readExpired: async () => {
      const query = encodeCall('holds', 'expired', undefined);
      const response = await outcomeOf(cluster, (await getServer()).query(query, 'linearizable'));
      return decodeResponse(Object(response)) as Map<string, number>;
    },
    countEntries: (name = 'expire') =>
      new Set(
        cluster.applied.filter(({ command }) => decodeUtf8(command) === `holds.${name}`).map(({ index }) => index),
      ).size,
    listWarnings: () => lines.filter((line) => line.includes('The timer')),
    listProblems: () =>
      cluster.nodes.flatMap((node) =>
        serverOf(node)
          .stats()
          .timers?.problems.map(({ kind }) => kind),
      ),
    stepClocks: (ms: number) => {
      for (const node of cluster.nodes) node.wallOffsetMs += ms;
    },
    deploy: async (next: unknown, nodes = cluster.nodes) => {
      running.definition = next;
      for (const node of nodes) {
        cluster.kill(node);
        cluster.start(node);
        await run(2_000);
      }
    },
    finishUpgrade: async () => await outcomeOf(cluster, (await getServer()).finishUpgrade()),
  };
}

function expectBetween(value: number | undefined, min: number, max: number): void {
  expect(value).toBeGreaterThanOrEqual(min);
  expect(value).toBeLessThanOrEqual(max);
}

describe('the leader', () => {
  it('meets an earlier deadline that arrives later, with one entry for each deadline', async () => {
    const { hold, run, readExpired, countEntries } = await startHolds();
    const late = await hold(5_000, 'late');
    await run(300);
    const early = await hold(200, 'early');
    await run(10_000);
    const expired = await readExpired();
    expectBetween(expired.get('early'), early, early + PROMPT_MS);
    expectBetween(expired.get('late'), late, late + PROMPT_MS);
    expect(countEntries()).toBe(2);
  });

  it('writes nothing for a deadline that was removed', async () => {
    const { hold, call, run, countEntries } = await startHolds();
    await hold(500, 'a');
    await call('release', 'a');
    await run(5_000);
    expect(countEntries()).toBe(0);
  });

  it('waits for a deadline that is 40 days away', async () => {
    const { hold, run, readExpired, countEntries, stepClocks } = await startHolds();
    const deadline = await hold(40 * DAY_MS, 'a');
    await run(5_000);
    stepClocks(40 * DAY_MS - 10_000);
    await run(4_000);
    expect(countEntries()).toBe(0);
    await run(2_000);
    expectBetween((await readExpired()).get('a'), deadline, deadline + PROMPT_MS);
  });

  it.for([-20, -2, 0, 1, 2, 3, 5])('is killed %i ms after the deadline, and its successor meets it', async (ms) => {
    const { cluster, leader, hold, run, readExpired, countEntries } = await startHolds();
    const deadline = await hold(1_000, 'a');
    await run(deadline + ms - cluster.clock.wallMs() - leader.wallOffsetMs);
    cluster.kill(leader);
    await run(3_000);
    expectBetween((await readExpired()).get('a'), deadline, deadline + 3_000);
    expect(countEntries()).toBe(1);
  });

  it('leaves no timer running when it stops', async () => {
    const { cluster, leader, hold, run, listWarnings } = await startHolds(defineHolds(), { size: 1 });
    await hold(1_000, 'a');
    await run(PROMPT_MS);
    await outcomeOf(cluster, serverOf(leader).stop());
    await run(30_000);
    expect(listWarnings()).toEqual([]);
  });

  it('follows a clock that steps forward', async () => {
    const { hold, run, readExpired, stepClocks } = await startHolds();
    await hold(DAY_MS, 'a');
    await run(100);
    stepClocks(DAY_MS);
    await run(CLOCK_CHECK_MS + PROMPT_MS);
    expect([...(await readExpired()).keys()]).toEqual(['a']);
  });

  it('follows a clock that steps back', async () => {
    const { hold, run, readExpired, countEntries, stepClocks } = await startHolds();
    const deadline = await hold(500, 'a');
    stepClocks(-5_000);
    await run(5_000);
    expect(countEntries()).toBe(0);
    await run(1_000);
    expectBetween((await readExpired()).get('a'), deadline, deadline + PROMPT_MS);
  });

  it('meets a deadline that the now of the machine has reached, although its clock is behind', async () => {
    const { hold, run, readExpired, stepClocks } = await startHolds();
    await hold(DAY_MS, 'later');
    stepClocks(-DAY_MS);
    await hold(0, 'due');
    await run(PROMPT_MS);
    expect([...(await readExpired()).keys()]).toEqual(['due']);
  });

  it.for([0, 1, 2, 3, 4])('hands over %i ms before the deadline, and does not forward the command', async (ms) => {
    const { cluster, leader, hold, run, countEntries } = await startHolds();
    const deadline = await hold(1_000, 'a');
    await run(deadline - ms - cluster.clock.wallMs() - leader.wallOffsetMs);
    await outcomeOf(cluster, serverOf(leader).transferLeadership(null));
    await run(5_000);
    expect([getNodeStatus(leader)?.role, countEntries()]).toEqual(['follower', 1]);
  });
});

describe('a timer that stays due', () => {
  it('gets its command again until the work is done', async () => {
    const { hold, run, readExpired, countEntries, listWarnings } = await startHolds(defineHolds(createExpire(10)));
    await hold(100, ...Array.from({ length: 500 }, (_, i) => `${i}`));
    await run(1_000);
    expect((await readExpired()).size).toBe(500);
    await run(20_000);
    expect([countEntries(), listWarnings()]).toEqual([50, []]);
  });

  it('is slowed down to one command a second, with a warning each minute', async () => {
    const { hold, call, run, countEntries, listWarnings, listProblems } = await startHolds(defineHolds(() => {}));
    await hold(0, 'a');
    await run(1_000);
    expectBetween(countEntries(), 20, 100);
    expect([listWarnings(), listProblems()]).toEqual([[], []]);
    await run(119_000);
    expect(listProblems()).toEqual(['overdue']);
    const count = countEntries();
    await run(5_000);
    expectBetween(countEntries() - count, 4, 5);
    expect(listWarnings()).toEqual(Array(2).fill(expect.stringContaining('expire has stayed due for more than 10 s')));
    await call('release', 'a');
    const finalCount = countEntries();
    await run(5_000);
    expect([countEntries(), listProblems()]).toEqual([finalCount, []]);
  });

  it('is retried once a second if its command throws, and the warning has the error', async () => {
    const { hold, run, countEntries, listWarnings } = await startHolds(defineHolds(() => expect.unreachable('broken')));
    await hold(0, 'a');
    await run(12_000);
    expect(countEntries()).toBe(12);
    expect(listWarnings()).toEqual([
      expect.stringMatching(/command that threw: .*broken/),
      expect.stringMatching(/stayed due.*command failed: .*broken/),
    ]);
  });

  it('is not confused with one that has a new deadline after each command', async () => {
    const { call, run, countEntries, listWarnings } = await startHolds(
      defineHolds((state, _, { now }) => void state.holds.set('a', now + 1)),
    );
    await call('expire', undefined);
    await run(12_000);
    expectBetween(countEntries(), 1_000, 1_201);
    expect(listWarnings()).toEqual([]);
  });
});

it.for<[string, () => unknown]>([
  ['threw: ', () => expect.unreachable('broken')],
  ['returned NaN', () => Number.NaN],
  ['returned a value of type object', () => new Date(0)],
  ['returned a value of type object', () => Promise.reject(new Error('broken'))],
])('warns once that a timer %s, and meets its deadlines when it works again', async ([problem, fail]) => {
  const { hold, call, run, readExpired, countEntries, listWarnings, listProblems } = await startHolds(
    defineHolds(createExpire(), (state) => (state.holds.has('bad') ? (fail() as number) : findFirstDeadline(state))),
  );
  await hold(100, 'bad');
  await hold(100, 'good');
  await run(3_000);
  expect([countEntries(), listWarnings()]).toEqual([0, [expect.stringContaining(`The timer expire ${problem}`)]]);
  expect(listProblems()).toEqual(['broken']);
  await call('release', 'bad');
  await run(PROMPT_MS);
  expect(listProblems()).toEqual([]);
  expect([...(await readExpired()).keys()]).toEqual(['good']);
});

it.for(['a success', 'five minutes', 'a leader change'])(
  'reports a command that threw after it removed its deadline, until %s',
  async (end) => {
    const { cluster, leader, hold, run, listWarnings, listProblems } = await startHolds(
      defineHolds((state) => {
        if (state.holds.delete('bad')) throw new Error('no funds');
        state.holds.clear();
      }),
    );
    for (const _ of [1, 2]) {
      await hold(0, 'bad');
      await run(2_000);
    }
    expect(listWarnings()).toEqual([expect.stringContaining('expire sent a command that threw: no funds')]);
    expect(listProblems()).toEqual(['threw']);
    if (end === 'a success') await hold(0, 'good');
    if (end === 'a leader change') await outcomeOf(cluster, serverOf(leader).transferLeadership(null));
    await run(end === 'five minutes' ? 300_000 : PROMPT_MS);
    expect(serverOf(leader).stats().timers).toEqual({ commandErrors: 2, problems: [] });
  },
);

describe('on a full disk', () => {
  /** Leaves a little less than the reserve, on top of the room for a snapshot. */
  async function startFull(expire: ReturnType<typeof createExpire>, which = 'all nodes') {
    const holds = await startHolds(defineHolds(expire));
    const { cluster, leader, hold, run } = holds;
    await hold(5_000, ...'abcdefgh');
    const full = cluster.nodes.filter((node) => which === 'all nodes' || node !== leader);
    for (const _ of ['before compaction', 'after it']) {
      for (const { disk } of full) disk.limitSpace(disk.getUsedBytes() + DISK_RESERVE_BYTES - 100_000);
      await run(2_000);
    }
    const refusal = await outcomeOf(cluster, serverOf(leader).command(encodeCall('holds', 'expire', undefined)));
    expect(refusal).toBe('disk-full');
    return { ...holds, full };
  }

  it('a timer sends one command a second', async () => {
    const { run, countEntries, readExpired } = await startFull(createExpire(1));
    await run(4_500);
    expect(countEntries()).toBe(4);
    await run(5_000);
    expect((await readExpired()).size).toBe(8);
  });

  it.for(['all nodes', 'the followers'])(
    'a timer that grows the state leaves room for a snapshot on %s',
    async (which) => {
      const grow = ({ expired }: HoldsState) => void expired.set(`${expired.size}`.padEnd(200_000), 0);
      const { full, lines, run, countEntries, listWarnings } = await startFull(grow, which);
      await run(15_000);
      expect(countEntries()).toBe(2);
      expect(lines.filter((line) => line.includes('not saved'))).toEqual([]);
      expect(listWarnings()).toEqual([expect.stringMatching(/stayed due.*too little free disk space/)]);
      for (const { disk } of full) disk.limitSpace(disk.getUsedBytes() + DISK_RESERVE_BYTES + 300_000);
      await run(3_000);
      expect(countEntries()).toBeGreaterThan(2);
    },
  );
});

describe('during an upgrade', () => {
  const v1 = defineHolds();
  const v2 = {
    name: 'holds',
    version: 2,
    previous: v1,
    state: v1.state,
    commands: { hold: v1.commands.hold, sweep: v1.commands.expire },
    queries: v1.queries,
  };

  it('the timers of the version in effect apply, and a pending deadline survives the migration', async () => {
    const { hold, run, deploy, finishUpgrade, readExpired, countEntries } = await startHolds(v1);
    await hold(8_000, 'before');
    const deadline = await hold(20_000, 'after');
    await deploy(defineMachine({ ...v2, timers: { sweep: findFirstDeadline } }));
    await run(4_000);
    expect([countEntries(), countEntries('sweep')]).toEqual([1, 0]);
    expect(await finishUpgrade()).toMatchObject({ machineVersion: 2 });
    await run(15_000);
    expectBetween((await readExpired()).get('after'), deadline, deadline + PROMPT_MS);
    expect([countEntries(), countEntries('sweep')]).toEqual([1, 1]);
  });

  it('a timer ends with its version', async () => {
    const { hold, run, deploy, finishUpgrade, countEntries } = await startHolds(v1);
    await hold(20_000, 'a');
    await deploy(defineMachine({ ...v2, commands: v1.commands, timers: { expire: () => undefined } }));
    await finishUpgrade();
    await run(20_000);
    expect(countEntries()).toBe(0);
  });

  it('a timer that stays due does not cancel the migration', async () => {
    const stuck = defineHolds(() => {});
    const { hold, run, deploy, finishUpgrade, readExpired } = await startHolds(stuck);
    await deploy(defineMachine({ ...v2, previous: stuck, timers: { sweep: findFirstDeadline } }));
    await hold(0, 'a');
    expect(await finishUpgrade()).toMatchObject({ machineVersion: 2 });
    await run(PROMPT_MS);
    expect([...(await readExpired()).keys()]).toEqual(['a']);
  });

  it("no command of the old version's timer follows the migration", async () => {
    const stuck = defineHolds(() => {});
    const { cluster, hold, run, deploy, finishUpgrade } = await startHolds(stuck, { diskMsMax: 20 });
    await deploy(defineMachine({ ...v2, previous: stuck }));
    await hold(0, 'a');
    expect(await finishUpgrade()).toMatchObject({ machineVersion: 2 });
    await run(1_000);
    expect(cluster.applied.map(({ command }) => decodeUtf8(command)).at(-1)).toContain('sweep');
  });

  it('a migration that does not add a field is not committed', async () => {
    const { cluster, hold, deploy, finishUpgrade } = await startHolds(v1);
    await hold(0, 'a');
    await deploy({ ...v2, state: () => ({ ...v1.state(), total: 0 }), migrate: (old: unknown) => old });
    expect(await finishUpgrade()).not.toMatchObject({ machineVersion: 2 });
    expect(cluster.applied.filter(({ command }) => decodeUtf8(command).includes(':version'))).toEqual([]);
  });

  it('the timer of an added command waits until all members have the command', async () => {
    const { expire: _, ...commands } = v1.commands;
    const { cluster, hold, run, deploy, countEntries, listWarnings } = await startHolds({
      ...v1,
      commands,
      timers: {},
    });
    await hold(0, 'a');
    const [first, ...others] = cluster.nodes;
    await deploy(v1, others);
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).transferLeadership(others[0]?.id ?? null));
    await run(15_000);
    expect([countEntries(), listWarnings()]).toEqual([0, [expect.stringContaining('"expire" is not enabled yet')]]);
    await deploy(v1, first && [first]);
    await run(3_000);
    expect(countEntries()).toBe(1);
  });
});

describe('Timers', () => {
  /** Starts timers on a leader whose commands are applied only when the test says so. */
  function startTimers(dueTimes: Record<string, number>, onRead = () => {}) {
    const clock = new SimClock();
    const sent: string[] = [];
    const node = { busyMs: 0, holdsCommands: false, lastApplied: logIndex(1), finishCommand: () => {} };
    const enabled = new Set(Object.keys(dueTimes));
    const timers = new Timers({
      core: { role: 'leader', termStartIndex: logIndex(1) },
      getLastApplied: () => node.lastApplied,
      clock: {
        nowMs: () => clock.nowMs() + node.busyMs,
        wallMs: () => clock.nowMs(),
        after: (ms, callback) => clock.after(ms, callback),
        soon: (callback) => clock.soon(callback),
      },
      logger: { info: () => {}, warn: () => {} },
      commandSet: {
        enabled,
        nowMs: 0,
        timerNames: [...enabled],
        readTimer: (name) => {
          onRead();
          return dueTimes[name] ?? Number.POSITIVE_INFINITY;
        },
      },
      holdsCommands: () => node.holdsCommands,
      send: (name) => {
        sent.push(`${name} at ${clock.nowMs()}`);
        return new Promise((resolve) => Object.assign(node, { finishCommand: resolve }));
      },
    });
    const changeState = async (thenWaitMs: number) => {
      timers.onStateChanged();
      await clock.run(clock.nowMs() + thenWaitMs);
    };
    return { timers, node, enabled, sent, changeState };
  }

  it('wakes for the earliest of several, and has one command of each in flight', async () => {
    const { node, sent, changeState } = startTimers({ late: 700, early: 300 });
    await changeState(1_000);
    await changeState(1_000);
    expect(sent).toEqual(['early at 300', 'late at 700']);
    node.finishCommand();
    await changeState(1_000);
    expect(sent.slice(2)).toEqual(['late at 2000']);
  });

  it.for<[string, (subject: ReturnType<typeof startTimers>, isBlocked: boolean) => unknown]>([
    ['commands are held', ({ node }, isBlocked) => (node.holdsCommands = isBlocked)],
    ['earlier terms are not applied', ({ node }, isBlocked) => (node.lastApplied = logIndex(isBlocked ? 0 : 1))],
    ['no version is in effect', ({ enabled }, isBlocked) => (isBlocked ? enabled.clear() : enabled.add('a'))],
  ])('sends nothing while %s', async ([, setBlocked]) => {
    const subject = startTimers({ a: 0 });
    setBlocked(subject, true);
    await subject.changeState(2_500);
    setBlocked(subject, false);
    await subject.changeState(1_000);
    expect(subject.sent).toEqual(['a at 2500']);
  });

  it('sends nothing once it is stopped', async () => {
    const { timers, sent, changeState } = startTimers({ a: 500 });
    await changeState(100);
    timers.stop();
    await changeState(2_000);
    expect(sent).toEqual([]);
  });

  it('spends a twentieth of the time on slow timers, but is not held up by one pause', async () => {
    let readCount = 0;
    const { node, changeState } = startTimers({ a: Number.POSITIVE_INFINITY }, () => {
      node.busyMs += readCount++ === 0 ? 5_000 : 10;
    });
    for (let idleMs = 0; idleMs < 1_900; idleMs++) await changeState(1);
    expectBetween(readCount, 10, 12);
  });
});
