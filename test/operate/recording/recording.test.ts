import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { classifyEvent } from '../../../src/operate/health/event-kind.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import type { ClusterOverview, NodeOverview } from '../../../src/operate/health/overview.ts';
import { NETWORK_EVENTS_FILE } from '../../../src/operate/local/names.ts';
import { readNetworkEvents, recordNetworkChange } from '../../../src/operate/local/network-events.ts';
import { buildRecordedTimeline } from '../../../src/operate/recording/lanes.ts';
import { buildHeadline, buildNarrative } from '../../../src/operate/recording/narrative.ts';
import { buildPageData } from '../../../src/operate/recording/page/page-data.ts';
import { readRecording } from '../../../src/operate/recording/read-recording.ts';
import { withEvents } from '../../../src/operate/recording/with-faults.ts';
import { RecordingWriter } from '../../../src/operate/recording/write-recording.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { threeNodes } from '../health/reports.ts';

const START_MS = 1_800_000_000_000;
const HEADER = { version: '0.2.0', intervalMs: 1_000, utcOffsetMinutes: 60 };

/** The overview of a second, in which node 1 leads. */
function second(at: number, changes: Parameters<typeof threeNodes>[0] = {}): ClusterOverview {
  const observation = buildObservation(threeNodes(changes), { knownNodes: [] }, START_MS + 1_000 * at);
  return buildOverview(observation, { isLocal: true });
}

const SECONDS = [
  second(0),
  second(1, { 2: { status: { commitIndex: 150, lastIndex: 151 } } }),
  second(2, { 2: null }),
  second(3, { 2: null }),
];

function record(overviews: readonly ClusterOverview[]): string {
  const path = join(temporaryDirectory(), 'recording');
  const writer = new RecordingWriter(path, HEADER);
  for (const overview of overviews) writer.add(overview);
  writer.close();
  return path;
}

const withoutPast = (overviews: readonly ClusterOverview[]) =>
  overviews.map(({ events: _events, history: _history, ...rest }) => rest);

describe('a recording', () => {
  it('gives back what was seen, and later lines say only what is new', async () => {
    const path = record(SECONDS);

    const { header, overviews, damageWarning } = await readRecording(path);

    expect([header, damageWarning]).toEqual([HEADER, undefined]);
    expect(withoutPast(overviews)).toEqual(withoutPast(SECONDS));
    const [, first = '', , , last = ''] = readFileSync(path, 'utf8').split('\n');
    expect(last.length).toBeLessThan(first.length / 5);
  });

  it('corrects what was said of an event, when more is known', async () => {
    const event = {
      atMs: START_MS + 500,
      node: 'node2',
      type: 'answers',
      message: 'does not answer',
    } as const;
    const first = { atMs: START_MS - 500, node: 'node1', type: 'started', message: 'started' } as const;
    const down = { ...event, message: 'went down' };
    const overviews = [[first], [event, first], [down, first]].map((events, i) => ({ ...second(i), events }));

    const read = await readRecording(record(overviews));

    expect(read.overviews.map(({ events }) => events)).toEqual([[first], [event, first], [down, first]]);
  });

  it('of an earlier release still tells a recovery from a failure', async () => {
    const failure = { atMs: START_MS - 900, node: 'node2', type: 'answers', message: 'does not answer' } as const;
    const recovery = { ...failure, atMs: START_MS - 100, message: 'answers again' };

    const { overviews } = await readRecording(record([{ ...second(0), events: [recovery, failure] }]));

    expect(overviews[0]?.events).toEqual([{ ...recovery, state: 'running' }, failure]);
  });

  it('can be the output of raft top --json', async () => {
    const path = join(temporaryDirectory(), 'output');
    writeFileSync(path, SECONDS.map((overview) => `${JSON.stringify(overview)}\n`).join(''));

    const { header, overviews } = await readRecording(path);

    expect(header.intervalMs).toBe(1_000);
    expect(overviews).toEqual(SECONDS);
  });

  it('loses the last line if that is incomplete, and says so', async () => {
    const path = record(SECONDS);
    appendFileSync(path, '{"change":{"atMs":18');

    const { overviews, damageWarning } = await readRecording(path);

    expect(overviews).toHaveLength(SECONDS.length);
    expect(damageWarning).toMatch(/^The last line of .* is incomplete and was skipped\.$/);
  });

  it.each<[string, (text: string) => Buffer]>([
    ['a byte-order mark', (text) => Buffer.from(`\uFEFF${text}`)],
    ['UTF-16 and CR LF', (text) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
    ['big-endian UTF-16', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
    ['blank lines', (text) => Buffer.from(`\n${text.replaceAll('\n', '\r\n \t\r\n\n')}`)],
  ])('is the same with %s', async (_, encode) => {
    const path = record(SECONDS);
    const clean = JSON.stringify(await readRecording(path));
    writeFileSync(path, encode(readFileSync(path, 'utf8')));

    expect(JSON.stringify(await readRecording(path))).toBe(clean);
  });

  it('counts blank lines when it names a damaged one', async () => {
    const path = record(SECONDS);
    appendFileSync(path, '\n{\n{}\n\n');

    expect((await readRecording(path)).damageWarning).toMatch(/^Line 7 .* Lines 7 to 8 were skipped/);
  });

  it('in UTF-16 without a mark is refused for its encoding', async () => {
    const path = record(SECONDS);
    writeFileSync(path, Buffer.from(readFileSync(path, 'utf8'), 'utf16le'));
    await expect(readRecording(path)).rejects.toThrow('neither UTF-8 nor UTF-16 with a byte-order mark');
  });

  it('loses only the last line if it ends in half a UTF-16 character', async () => {
    const path = record(SECONDS);
    writeFileSync(path, Buffer.from(`\uFEFF${readFileSync(path, 'utf8')}`, 'utf16le').subarray(0, -9));

    const { overviews, damageWarning } = await readRecording(path);

    expect(overviews).toHaveLength(SECONDS.length - 1);
    expect(damageWarning).toMatch(/^The last line/);
  });

  it('gives each poll its own last minute, also after a gap', async () => {
    const buildMinute = (at: number, scale: number) => Array.from({ length: 60 }, (_, slot) => scale * (at + slot));
    const polls = [0, 1, 1, 4, 200, 201].map((at) => ({
      ...second(at),
      history: { writesPerSecond: buildMinute(at, 1), commitP99Ms: buildMinute(at, 2) },
    }));

    const { overviews } = await readRecording(record(polls));

    expect(JSON.parse(JSON.stringify(overviews))).toEqual(polls);
  });

  it("has raft's reservations, but only the number of the users' locks", async () => {
    const [reservation, lock] = ['raft/stop/1', 'refund/ann'].map((name) => ({
      name,
      slots: 1,
      holders: [],
      waiting: 0,
    }));
    const locks = { count: 2, first: [reservation, lock].flatMap((each) => each ?? []) };

    const { overviews } = await readRecording(record(SECONDS.map((overview) => ({ ...overview, locks }))));

    expect(overviews[0]?.locks).toEqual({ count: 2, first: [reservation] });
  });

  it('never replaces a file', () => {
    const path = record(SECONDS);

    expect(() => new RecordingWriter(path, HEADER)).toThrow(`${path} already exists.`);
  });

  const others: readonly (readonly [string, string, string])[] = [
    ['an empty file', '', 'damaged'],
    ['a text', 'Dear cluster,\n', 'damaged'],
    ['other JSON', '{"atMs":1,"nodes":{}}\n', 'damaged'],
    ['a recording without overviews', '{"format":"raft-recording","formatVersion":1}\n', 'damaged'],
    ['a later format', '{"format":"raft-recording","formatVersion":2,"version":"9.0.0"}\n', 'unsupported'],
  ];
  for (const [what, text, code] of others)
    it(`is not ${what}`, async () => {
      const path = join(temporaryDirectory(), 'other');
      writeFileSync(path, text);

      await expect(readRecording(path)).rejects.toMatchObject({ code });
    });
});

describe('the story of a recording', () => {
  const storyFor = (overviews: readonly ClusterOverview[]) => {
    const { lanes } = buildRecordedTimeline(HEADER.intervalMs, overviews);
    return buildNarrative(lanes, overviews).map(({ text }) => text);
  };

  it('tells the failure of several nodes as one event, with its length, and how it ends', () => {
    const story = storyFor([second(0), second(1), second(2, { 2: null, 3: null }), second(3), second(4)]);

    expect(story).toEqual([
      'The recording starts with 3 nodes. node1 is the leader.',
      'node2 and node3 were down for 1.0 s. Writes were unavailable for 1.0 s.',
      'The recording ends. All 3 nodes are running and up to date. Writes are accepted.',
    ]);
  });

  it('tells of a lost contact only if it lasts longer than an overview may have missed', () => {
    const alone = { 3: { status: { role: 'candidate', leaderId: null } } } as const;
    const storyWith = (seconds: number) =>
      storyFor(Array.from({ length: 12 }, (_, at) => second(at, at > 2 && at <= 2 + seconds ? alone : {})));

    expect(storyWith(2).join()).not.toContain('contact');
    expect(storyWith(5).join()).toContain('node3 had no contact with the leader for 4.0 s');
  });

  it('tells a partition as one event, from the links that were cut', () => {
    const cutLinks = ['2', '3'].flatMap((id) => [
      { from: '1', to: id },
      { from: id, to: '1' },
    ]);
    const withoutNode1 = (at: number, links = cutLinks): ClusterOverview => {
      const overview = second(at);
      const nodes = overview.nodes.map((node) => {
        const role: NodeOverview['role'] = node.id === '2' ? 'leader' : 'follower';
        return {
          ...node,
          role,
          term: 3,
          lastContactMs: node.id === '1' && links.length > 0 ? 1_000 * at : 0,
        };
      });
      return { ...overview, nodes, cutLinks: links, leader: '2', leaderForMs: 1_000 * at - 1_500 };
    };

    const story = storyFor([second(0), second(1), ...[2, 3, 4, 5].map((at) => withoutNode1(at)), withoutNode1(6, [])]);

    expect(story[1]).toBe(
      'node1 (the leader) was cut off from the other 2 nodes for 4.0 s. Writes were unavailable for 505 ms, until node2 took over.',
    );
  });

  it('agrees with the lanes, however irregular the polls are', () => {
    const phaseByPhrase = { down: 'down', paused: 'paused', answer: 'silent', 'other 2 nodes': 'no-contact' };
    const cutLinks = ['1', '2'].flatMap((id) => [
      { from: '3', to: id },
      { from: id, to: '3' },
    ]);
    const states = ['running', 'running', 'stopped', 'paused', 'silent', 'cut'] as const;
    let checkedCount = 0;
    for (let seed = 0; seed < 25; seed++) {
      const prng = createPrng(String(seed));
      let at = 0;
      const overviews = Array.from({ length: 12 }, (): ClusterOverview => {
        at += [0.3, 1, 1, 4, 44][nextInteger(prng, 0, 4)] ?? 1;
        const state = states[nextInteger(prng, 0, states.length - 1)] ?? 'running';
        const change = state === 'cut' ? ({ role: 'candidate' } as const) : { state };
        const overview = second(at);
        const nodes = overview.nodes.map((node) => (node.id === '3' ? { ...node, ...change } : node));
        return { ...overview, nodes, cutLinks: state === 'cut' ? cutLinks : [] };
      });

      const { moments, lanes } = buildPageData(HEADER, overviews);

      for (const { atMs, text } of moments) {
        expect(text).not.toMatch(/ (0\.0 s|0 ms)/);
        const [, phrase, seconds] = /^node3 .*?(down|paused|answer|other 2 nodes) for ([\d.]+) s\./.exec(text) ?? [];
        if (phrase === undefined) continue;
        const phase = phaseByPhrase[phrase as keyof typeof phaseByPhrase];
        const [, toMs = Number.NaN] = lanes[2]?.periods.findLast((each) => each[0] === atMs && each[2] === phase) ?? [];
        expect(Math.abs(toMs - atMs - 1_000 * Number(seconds)), `seed ${seed}: ${text}`).toBeLessThanOrEqual(500);
        checkedCount++;
      }
    }
    expect(checkedCount).toBeGreaterThan(40);
  });

  it('does not claim that writes were possible while the entire machine stalled', () => {
    const stall = { atMs: START_MS + 9_000, type: 'slow', message: 'stalled', pausedMs: 7_000 } as const;
    const events = ['node3', 'node1', 'node2'].map((node) => ({ ...stall, node }));
    const overviews = [second(0), second(1), { ...second(10), events }, { ...second(11), events }];
    const { lanes } = buildRecordedTimeline(1_000, overviews);

    expect(buildHeadline(lanes, overviews)).toMatch(/^Writes were unavailable for 7\.0 s\. The leader did not change/);
    expect(buildNarrative(lanes, overviews)[2]?.text).toBe(
      'node1, node2 and node3 were paused for 7.0 s. Writes were unavailable for 7.0 s.',
    );
  });

  it('claims nothing about a time without polls in which all nodes restarted', () => {
    const events = ['node1', 'node2', 'node3'].map(
      (node) => ({ atMs: START_MS + 15_000, node, type: 'started', message: 'started' }) as const,
    );
    const afterRestart = (at: number): ClusterOverview => {
      const overview = second(at);
      return { ...overview, events, nodes: overview.nodes.map((node) => ({ ...node, term: 9 })) };
    };

    const page = buildPageData(HEADER, [second(0), second(1), second(2), ...[20, 21, 22].map(afterRestart)]);

    expect([page.refused, page.unknown]).toEqual([[], [[2_000, 20_000]]]);
    expect(page.lanes.flatMap(({ periods }) => periods.filter(([from, to]) => from < 20_000 && to > 2_000))).toEqual(
      [],
    );
    expect(page.moments.slice(1, -1).map(({ text }) => text)).toEqual([
      'Nothing was recorded for 18 s.',
      'For 18 s, it is unknown whether writes were possible.',
    ]);
  });

  it('begins with whether people could write', () => {
    const headlineFor = (overviews: readonly ClusterOverview[]) =>
      buildHeadline(buildRecordedTimeline(HEADER.intervalMs, overviews).lanes, overviews);
    const withWrites = (writes: ClusterOverview['writes'], from: number) =>
      Array.from({ length: 10 }, (_, i): ClusterOverview => ({ ...second(from + i), writes }));

    const [idle, refused, unknown] = [
      [second(0), second(9)],
      [second(0), ...withWrites('refused', 1), second(11)],
      [second(0), ...withWrites('unknown', 1), second(11)],
    ].map(headlineFor);

    expect(idle).toBe('Writes were always possible. The leader did not change in 9 s.');
    expect(refused).toBe('Writes were unavailable for 10 s. The leader did not change in 11 s.');
    expect(unknown).toMatch(
      /^As far as is known, writes were always possible\. For 9\.0 s, write availability is unknown\./,
    );
  });
});

async function readFixture(name: string) {
  const path = join(temporaryDirectory(), 'recording');
  const fixture = join(import.meta.dirname, `../../fixtures/recording/${name}.ndjson.gz`);
  writeFileSync(path, gunzipSync(readFileSync(fixture)));
  return readRecording(path);
}

async function buildFixturePage(name: string) {
  const { header, overviews } = await readFixture(name);
  const page = buildPageData(header, overviews);
  return { ...page, story: page.moments.map(({ text }) => text) };
}

it.each(['majority-paused', 'majority-paused-between-polls'])(
  'tells the same story at any interval: %s',
  async (name) => {
    const { headline, story } = await buildFixturePage(name);

    expect(headline).toMatch(/^Writes were unavailable for 4\.[01] s\./);
    expect(story.slice(1, -1)).toEqual([
      expect.stringMatching(
        /^node1 and node3 were paused for 4\.2 s\. Writes were unavailable for 4\.[01] s, until node1 took/,
      ),
    ]);
  },
);

it('reports an outage of etcd that only the last poll saw', async () => {
  const { header, overviews } = await readFixture('etcd-leader-restart');
  const first = requirePresent(overviews[0], 'the first poll');
  const nodes = first.nodes.map((node) => ({ ...node, state: 'stopped', role: null, term: null }) as const);
  const last = {
    ...first,
    atMs: first.atMs + 5_000,
    leader: null,
    leaderForMs: null,
    writes: 'refused',
    nodes,
  } as const;

  expect(buildPageData(header, [first, last]).headline).toMatch(/^Writes were unavailable for 5\.0 s\./);
});

it('claims no outage for an election of etcd that no poll saw', async () => {
  const { headline, story, lanes } = await buildFixturePage('etcd-leader-restart');

  expect(headline).toMatch(
    /^As far as is known, writes were always possible\. For 2\.5 s, write availability is unknown/,
  );
  expect(story[1]).toBe('e1 (the leader) restarted after an unknown downtime. e3 took over.');
  expect(lanes[0]?.periods.at(-1)?.slice(0, 3)).toEqual([7_574, 20_140, 'follower']);
});

describe('a real recording of a killed, a paused and an isolated leader', () => {
  async function readThreeFaults() {
    const { header, overviews } = await readFixture('three-faults');
    return { overviews, ...buildRecordedTimeline(header.intervalMs, overviews) };
  }

  it('counts the time until the isolated leader was replaced', async () => {
    const { lanes, overviews } = await readThreeFaults();

    expect(buildNarrative(lanes, overviews)[3]?.text).toMatch(
      /^node1 and node3 \(the leader\) were cut off .* Writes were unavailable for 279 ms, until node4 took over\.$/,
    );
  });

  it('shows the followers without contact only once the killed leader is down', async () => {
    const { lanes } = await readThreeFaults();
    const findStartMs = (name: string, phase: string) =>
      lanes.find((lane) => lane.name === name)?.periods.find((period) => period.phase === phase)?.fromMs ?? Number.NaN;

    expect(findStartMs('node2', 'no-contact') - findStartMs('node3', 'down')).toBe(0);
  });
});

it('tells of a partition and its heal', async () => {
  const cluster = { dir: temporaryDirectory() };
  await recordNetworkChange(cluster, { atMs: START_MS + 100, isolated: ['node2', 'node3'] });
  await recordNetworkChange(cluster, { atMs: START_MS + 200, isolated: [] });
  const events = await readNetworkEvents(cluster);
  const overviews = [second(0), withEvents(second(1), events)];

  const story = buildNarrative(buildRecordedTimeline(1_000, overviews).lanes, overviews);

  expect(events.map(classifyEvent)).toEqual(['fault', 'faults-ended']);
  expect(story.slice(1, -1)).toEqual([
    { atMs: START_MS + 100, text: 'Fault: node2 and node3 were cut off with raft cluster partition.' },
    { atMs: START_MS + 200, text: 'The network was healed.' },
  ]);
});

it.each(['', '{}', '[null]', '[{"atMs":1}]', '[{"isolated":[]}]'])(
  'ignores the malformed network events %j',
  async (text) => {
    const dir = temporaryDirectory();
    writeFileSync(join(dir, NETWORK_EVENTS_FILE), text);

    expect(await readNetworkEvents({ dir })).toEqual([]);
  },
);

describe('a real recording of raft chaos', () => {
  it('blames each gap on the failure of its own leader, even one that no poll saw', async () => {
    const { story } = await buildFixturePage('chaos-short-terms');

    expect(story.slice(story.indexOf('node3 became a voter.') + 1, -1)).toEqual([
      'node1 took over from node2. Writes were still possible.',
      'Fault: node1 is killed.',
      'node1 (the leader) was down for 2.6 s. Writes were unavailable for 490 ms, until node3 took over.',
      'node2 took over from node3. Writes were still possible.',
      'Fault: node2 is paused.',
      'node2 (the leader) was paused for 1.7 s. Writes were unavailable for 369 ms, until node1 took over.',
      'Fault: node3 is cut off.',
      'node3 was cut off from the other 2 nodes for 1.1 s. The others still accepted writes.',
      'Fault injection ends.',
    ]);
  });

  it('counts the time without writes before a leader notices that it is cut off', async () => {
    const { story } = await buildFixturePage('chaos-partitions');
    const findEffect = (fault: string) => story[story.indexOf(`Fault: ${fault}.`) + 1];

    expect(findEffect('node3 is cut off')).toBe(
      'node3 (the leader) was cut off from the other 2 nodes for 2.7 s. Writes were unavailable for 304 ms, until node1 took over.',
    );
    expect(findEffect('node3 can only receive')).toBe(
      'node3 stepped down: another node is in a newer term. Writes were unavailable for 381 ms, until node2 took over.',
    );
  });

  it.for([
    ['chaos-short-terms', 5, 14],
    ['chaos-partitions', 14, 24],
  ] as const)('%s runs forward in time, through terms %i to %i', async ([name, firstTerm, lastTerm]) => {
    const { moments, lanes } = await buildFixturePage(name);

    const times = moments.map(({ atMs }) => atMs);
    const led = lanes
      .flatMap(({ periods }) => periods.filter((each) => each[2] === 'leader'))
      .sort((a, b) => a[0] - b[0]);

    expect(times).toEqual(times.toSorted((a, b) => a - b));
    expect(led.map((each) => each[3])).toEqual(
      Array.from({ length: lastTerm - firstTerm + 1 }, (_, i) => firstTerm + i),
    );
    expect(led.filter(([fromMs], i) => fromMs < (led[i - 1]?.[1] ?? 0))).toEqual([]);
  });
});

it('mentions that the recorder was suspended, and takes a pause from the report of the node', async () => {
  const { headline, story, lanes } = await buildFixturePage('suspended');

  expect(headline).toMatch(/ in 24 s\. Nothing was recorded for 14 s of that time\.$/);
  expect(story.slice(1, -1)).toEqual([
    'node2 was paused for 2.5 s. Writes were still possible.',
    'Nothing was recorded for 14 s. The page shows what the nodes later reported about this time.',
  ]);
  expect(lanes[1]?.periods.map((each) => each[2])).toEqual(['follower', 'paused', 'follower']);
});

describe('a real recording of membership changes', () => {
  it('does not count a removed node as down', async () => {
    const { story, lanes } = await buildFixturePage('remove-and-heal');

    expect(story.findLast((text) => text.includes('node2'))).toBe('node2 was removed.');
    expect(lanes[1]?.periods.map((each) => each[2])).toEqual(['follower']);
  });

  it('tells why a damaged node rejoined, without the steps', async () => {
    const { story } = await buildFixturePage('remove-and-heal');

    expect(story.slice(-4, -1)).toEqual([
      expect.stringMatching(/^node3 \(the leader\) was down/),
      expect.stringMatching(/^node3 found damaged data and rejoined/),
      'node3 became a voter.',
    ]);
  });

  it('gives a pause the length that the node measured', async () => {
    const { lanes } = await buildFixturePage('remove-and-heal');

    const pauses = lanes[2]?.periods.filter((each) => each[2] === 'paused');

    expect(pauses?.map(([fromMs, toMs]) => toMs - fromMs)).toEqual([13_343]);
  });
});
