import { describe, expect, it } from 'vitest';
import { renderRows } from '../../../src/cli/tui/screen/canvas.ts';
import { reduceTop } from '../../../src/cli/tui/top/top-reducer.ts';
import { createTopState } from '../../../src/cli/tui/top/top-state.ts';
import { renderTopScreen } from '../../../src/cli/tui/top/top-view.tsx';
import type { ClientLoad, NodeReport } from '../../../src/client/protocol/schema.ts';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { nameHeavyClient } from '../../../src/operate/health/traffic.ts';
import { latency, statsWith, threeNodes } from './reports.ts';

const knownNodes = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
const { latencies, queues } = statsWith();

function poll(...changes: readonly Partial<NodeReport>[]) {
  const answers = threeNodes().map(({ url, response }, i) => ({
    url,
    response: response.type === 'report' ? { ...response, report: { ...response.report, ...changes[i] } } : response,
  }));
  return buildObservation(answers, { knownNodes }, 0);
}

function observe(...changes: readonly Partial<NodeReport>[]): ClusterOverview {
  return buildOverview(poll(...changes), { isLocal: true });
}

function serve(...rows: readonly Partial<ClientLoad>[]): Partial<NodeReport> {
  const clients = rows.map((row) => ({ name: 'a\u001b[2J\nb', reads: 0, writes: 0, bytes: 0, pending: 0, ...row }));
  return { traffic: { reads: 0, refused: 0, denied: 0, readsPerSecond: 7, windowMs: 5_000, clients } };
}

describe('an overload', () => {
  const slow = { ...latencies, disk: latency(200), loopDelay: latency(30, 110) };
  const diagnoseBacklog = (readBacklogMs: number, writingForMs = 0) =>
    observe(
      {
        ...serve({ name: 'writer', writes: 9_000 }, { name: 'web', reads: 600 }),
        stats: statsWith({ latencies: slow, writingForMs, queues: { ...queues, readBacklogMs } }),
      },
      { ...serve({ reads: 500 }), stats: statsWith({ latencies: { ...slow, disk: latency(1) } }) },
      serve({ reads: 500 }),
    ).problems;

  it('of waiting reads names the busiest reader of the cluster, instead of disk and CPU', () => {
    const message = expect.stringMatching(/queuing on node1\. The busiest client is "a[.·]\[2J[.·]b" \(200 reads\/s/);
    expect(diagnoseBacklog(4_000)).toMatchObject([{ code: 'overload', nodes: ['node1'], message }]);
  });

  it('is more than a short burst', () => {
    expect(diagnoseBacklog(500)).toMatchObject([{ code: 'slow-disk' }, { code: 'starved' }]);
  });

  it('does not hide a hung disk', () => {
    expect(diagnoseBacklog(4_000, 9_000)).toMatchObject([{ code: 'overload' }, { code: 'slow-disk' }]);
  });

  it('of commands names the busiest writer, and the nodes that do not count', () => {
    const stats = statsWith({ queues: { ...queues, proposals: 900 } });
    const [problem] = observe({ ...serve({ name: 'import', writes: 50 }), stats }, serve()).problems;
    expect(problem?.message).toContain('not counting those of node3, is "import" (10 writes/s');
  });
});

describe('a write load', () => {
  function diagnoseLoad(rate: number, size: number, change: Partial<typeof latencies>) {
    const [entries, bytes] = [5 * rate, 5 * rate * size];
    const stats = statsWith({ writes: { count: 50, entries, bytes }, latencies: { ...latencies, ...change } });
    return observe({ ...serve({ name: 'import', writes: entries, bytes }), stats }, serve(), serve()).problems;
  }
  const message = expect.stringContaining('The busiest client is "import"');

  it.each([
    [30, 1e6, 80],
    [8_000, 20, 20],
  ])('of %i/s and %i bytes is an overload only if commands queue', (rate, size, waitMs) => {
    expect(diagnoseLoad(rate, size, { commit: latency(waitMs) })).toMatchObject([{ code: 'overload', message }]);
    expect(diagnoseLoad(rate, size, { commit: latency(waitMs / 4) })).toEqual([]);
  });

  it.each([
    ['slow-disk', { disk: latency(200) }],
    ['starved', { loopDelay: latency(30, 110) }],
  ])('is named in %s only if it is heavy', (code, change) => {
    expect(diagnoseLoad(2_000, 20, change)).toMatchObject([{ code, message }]);
    expect(diagnoseLoad(100, 30_000, change)).toMatchObject([{ code, message }]);
    expect(diagnoseLoad(100, 20, change)).toMatchObject([{ code, message: expect.not.stringContaining('import') }]);
  });

  it('is named in frequent elections, unless their cause names it', () => {
    const { nodes } = poll(serve({ name: 'import', writes: 9_000 }), serve(), serve());
    const elections = { code: 'frequent-elections', nodes: [], message: '', suggestions: [] } as const;
    expect(nameHeavyClient([elections], nodes)).toMatchObject([{ message }]);
    expect(nameHeavyClient([{ ...elections, code: 'starved' }, elections], nodes)).toMatchObject([
      { message },
      elections,
    ]);
  });
});

describe('raft top', () => {
  function press(character: string, overview: ClusterOverview): string {
    const initial = createTopState({ columns: 80, rows: 24 }, { canChangeCluster: false });
    const state = reduceTop(initial, { type: 'key', key: { type: 'text', character } }, overview);
    return renderRows(renderTopScreen(state, overview), 80).join('\n');
  }

  it('adds up the nodes', () => {
    const overview = observe(serve({ reads: 50 }), serve({ reads: 50, writes: 15 }), serve());
    expect(press('j', overview)).toContain('reads/s 21  writes/s');
    expect(press('c', overview)).toMatch(/a[.·]\[2J[.·]b +20 +3 /);
  });

  it('shows what earlier releases do not count as unknown', () => {
    expect(press('j', observe(serve(), serve()))).toContain('reads/s -');
    expect(press('c', observe(serve(), serve()))).toContain('The clients of node3 are unknown.');
    expect(press('c', observe())).toContain('Unknown');
  });
});

describe('deny lists', () => {
  const deny = (digest: string) => ({ ...serve(), denyList: { count: 1, digest } });

  it('may be equal, or absent everywhere', () => {
    expect(observe(deny('a'), deny('a'), deny('a')).problems).toEqual([]);
    expect(observe(serve()).problems).toEqual([]);
  });

  it('are a problem if they lack a name that another member lists, even one that is down', () => {
    const lacking = { ...deny('a'), denyGap: { name: 'ann', listedBy: '4' } };
    expect(observe(lacking, lacking, deny('a')).problems).toMatchObject([
      { code: 'deny-lists-differ', nodes: ['node1', 'node2'], message: expect.stringContaining('node 4 lists "ann"') },
    ]);
  });

  it('are a problem if a line is unclear, even if they are equal', () => {
    const unclear = { denyList: { count: 1, digest: 'a', unclearLine: 4 } };
    expect(observe(unclear, unclear, unclear).problems).toMatchObject([
      { code: 'deny-line-unclear', nodes: ['node1', 'node2', 'node3'], message: expect.stringContaining('Line 4') },
    ]);
  });

  it.each([
    ['differs', deny('b'), 'node1 has another list of 1 name', 'Give'],
    ['is missing', serve(), 'node1 has no list', 'Give'],
  ])('are a problem if one %s', (_, first, text, advice) => {
    const { problems } = observe(first, deny('a'), deny('a'));
    expect(problems).toMatchObject([
      { code: 'deny-lists-differ', nodes: ['node1'], message: expect.stringContaining(text) },
    ]);
    expect(problems[0]?.suggestions[0]).toContain(advice);
  });
});
