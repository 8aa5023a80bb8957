import { expect, it } from 'vitest';
import { renderClusterStatus as buildStatus } from '../../../src/cli/cluster/status-report.ts';
import { renderOutput } from '../../../src/cli/io/output.ts';
import { formatTopText } from '../../../src/cli/tui/top/top-text.ts';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { mergeBusyHosts } from '../../../src/operate/health/busy-hosts.ts';
import { buildObservation, type ProbeResult } from '../../../src/operate/health/observation.ts';
import { latency, statsWith, threeNodes } from '../../operate/health/reports.ts';
import { renderClusterStatus } from '../../support/piped.ts';

const { latencies, atMs } = statsWith();
const slowDisk = (ms: number) => ({ stats: { latencies: { ...latencies, disk: latency(ms) } } });
const STARVED = { stats: { latencies: { ...latencies, loopDelay: latency(20, 60) } } };

function observe(results: readonly ProbeResult[]) {
  return buildOverview(buildObservation(results, { knownNodes: [] }, atMs), { isLocal: true });
}

function observeSlowNodesOn(hosts: readonly string[]) {
  const overview = observe(threeNodes({ 1: slowDisk(50), 2: slowDisk(78), 3: STARVED }));
  return { ...overview, nodes: overview.nodes.map((node, i) => ({ ...node, url: `http://${hosts[i]}:${7600 + i}` })) };
}

it('reports a busy host once, with the longest delay, and leaves the codes for JSON', () => {
  const overview = observeSlowNodesOn(['127.0.0.1', 'localhost', '[::1]']);

  const sentences = renderClusterStatus(overview)
    .split('\n')
    .filter((line) => /fsync|short of CPU/.test(line));

  expect(sentences).toEqual([
    'node1, node2 and node3 share a busy host (localhost). fsync on node2 takes 78 ms: its disk is slow.',
  ]);
  expect(overview.problems.map(({ code }) => code)).toEqual(['slow-disk', 'slow-disk', 'starved']);
});

it('keeps the problems of different machines apart', () => {
  const listNodes = (hosts: readonly string[]) =>
    mergeBusyHosts(observeSlowNodesOn(hosts)).map(({ nodes }) => nodes.join());

  expect(listNodes(['a', 'b', 'c'])).toEqual(['node1', 'node2', 'node3']);
  expect(listNodes(['a', 'b', 'a'])).toEqual(['node1,node3', 'node2']);
});

it('names the command that killed a node', () => {
  const response = { type: 'stopped', reason: '', stopCause: 'was killed with raft top' } as const;
  const overview = observe(threeNodes({ 3: null }).map((each, i) => (i === 2 ? { ...each, response } : each)));

  expect(renderClusterStatus(overview)).toContain('is down. It was killed with raft top.');
  expect(overview.nodes.map(({ reason }) => reason)).toContain('it was killed with raft top');
});

it('shows that a node has healed itself, which is an event and not a problem', () => {
  const healed = { atMs: atMs - 5_000, oldDataDir: 'node2/before-rejoin-1' };
  const overview = observe(
    threeNodes().map(({ url, response }, i) => ({
      url,
      response:
        i === 1 && response.type === 'report' ? { ...response, report: { ...response.report, healed } } : response,
    })),
  );

  expect(overview).toMatchObject({ problems: [], events: [{ type: 'healed', node: 'node2' }] });
  expect(renderClusterStatus(overview)).toMatch(/^5 s ago, node2 found damaged data .* node2\/before-rejoin-1\.$/m);
});

it('shows the lag of a node that is down only if it has missed entries', () => {
  const overview = observe(threeNodes({ 3: null }));
  const listLags = (lagEntries: number) =>
    renderClusterStatus({ ...overview, nodes: overview.nodes.map((node) => ({ ...node, lagEntries })) }).match(
      /\S+(?= +http:\S+$)/gm,
    );

  expect(listLags(0)).toEqual(['-', '0', '0']);
  expect(listLags(20)).toEqual(['20', '20', '20']);
});

it('renders the suggestions of a problem, but not its message', () => {
  const overview = observe(threeNodes({ 3: null }));
  const text = { message: 'todo: raft cluster down', suggestions: ['Look: raft top'] };
  const problems = overview.problems.map((problem) => ({ ...problem, ...text }));

  expect(renderClusterStatus({ ...overview, problems })).toContain('todo: raft cluster down\n  Look:\n    raft top');
});

it('keeps indexes of 12 digits and terms of 6 whole and apart on 80 columns', () => {
  const overview = observe(threeNodes());
  const index = 123_456_789_012;
  const large = { term: 654_321, lastIndex: index, commitIndex: index, lastApplied: index };
  const status = buildStatus({ ...overview, nodes: overview.nodes.map((node) => ({ ...node, ...large })) });

  const text = renderOutput(status, { isTTY: true, columns: 80, hasColors: false, phrases: [] });

  expect(text.match(/ 654321( +123456789012){3} /g)).toHaveLength(3);
  expect(text.split('\n').filter((line) => line.length > 80)).toEqual([]);
});

it.each(['\n', '\r', '\u2028'])('keeps a name with %j inside its rows, sentences and advice', (lineBreak) => {
  const render = (separator: string) => {
    const name = `a${separator}touch b`;
    const results = threeNodes({ 2: { status: { name }, ...slowDisk(78) }, 3: null });
    const knownNodes = [{ id: '3', name: `${name}3`, url: 'http://node-3' }];
    const overview = buildOverview(buildObservation(results, { knownNodes }, atMs), { isLocal: false });
    expect(overview.nodes.map((node) => node.name)).toContain(name);
    return `${renderClusterStatus(overview)}\n${formatTopText(overview, { columns: 200 })}`;
  };

  expect(render(lineBreak)).toContain('# on a.touch b');
  expect(render(lineBreak)).not.toMatch(/^ *touch/m);
});
