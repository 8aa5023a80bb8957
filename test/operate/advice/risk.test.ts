import { describe, expect, it } from 'vitest';
import { renderWriteStatus } from '../../../src/cli/tui/top/health-lines.ts';
import { formatTopText } from '../../../src/cli/tui/top/top-text.ts';
import { STOP_WARNING } from '../../../src/operate/advice/wording.ts';
import { diagnose } from '../../../src/operate/health/diagnose.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { renderClusterStatus } from '../../support/piped.ts';
import { statsWith, threeNodes } from '../health/reports.ts';
import { breakWorld } from './world.ts';

const listRisks = ({ steps = [] }: Pick<ClusterOverview, 'steps'>) =>
  steps.map(({ action, check, risk }) => `${check ?? action} ${risk}`);

const RANGE = { after: logIndex(1), through: logIndex(2) };

describe.each([
  ['nothing else is wrong', {}, 'safe'],
  ['states differ', { differences: [{ id: nodeId('1'), ...RANGE }] }, 'decision'],
  ['logs conflict', { logConflict: { leaderId: nodeId('1'), term: term(1), index: logIndex(2) } }, 'decision'],
  ['a log is lost', { disk: { ...statsWith({}).disk, isLogLost: true } }, 'decision'],
] as const)('if %s', (_, stats, risk) => {
  const diagnoseWith = (nodes: Parameters<typeof threeNodes>[0]) =>
    diagnose(buildObservation(threeNodes({ ...nodes, 2: { stats } }), { knownNodes: [] }, 0), { isLocal: true });

  const rejoin = ['rejoin', { 3: { status: { isOutdated: true } } }] as const;
  const transfer = ['transfer', { 1: { stats: { writingForMs: 5_000 } } }] as const;

  // Beside a lost log, too few disks are healthy for a transfer to be advised.
  it.each('disk' in stats ? [rejoin] : [rejoin, transfer])(`the risk of a %s is "${risk}"`, (action, nodes) => {
    const diagnosis = diagnoseWith(nodes);
    expect(listRisks(diagnosis)).toEqual([`${action} ${risk}`]);
    expect(diagnosis.steps[0]?.suggestions[0]?.includes('writes')).toBe(risk === 'decision');
  });

  it(`the advice to restart all nodes has ${risk === 'safe' ? 'no' : 'a'} warning`, () => {
    const heap = { liveBytes: 90, bytesMax: 100, isAlmostFull: true };
    const { problems } = diagnoseWith({ 3: { stats: { process: { cpu: 0, cpuMs: 0, memoryBytes: 100, heap } } } });
    expect(problems.at(-1)?.suggestions[0]).toContain(risk === 'safe' ? 'raft cluster down' : STOP_WARNING);
  });
});

it.each([
  ['a running node whose writes were all kept', 'recover.1 start.2', 'safe'],
  ['a running node with later writes of the same term', 'kill.3 recover.3 start.2', 'decision'],
  ['a stopped node, which nobody has examined', 'recover.1', 'decision'],
])('judges the rejoin, after a recovery, of %s', (_, incident, risk) => {
  const { steps } = breakWorld(false, 3, incident).poll();
  expect(steps?.find(({ command }) => command?.includes('node rejoin'))).toMatchObject({ action: 'rejoin', risk });
});

it('without a quorum, compares the logs before it starts the peers of a damaged node', () => {
  expect(listRisks(breakWorld(true, 3, 'kill.123 flip-state.1').poll())).toEqual(['examine none', 'start decision']);
});

describe('if two clusters accept writes', () => {
  const VERDICT = 'Two clusters accept writes.';

  it('says that first, and stops the one that was replaced', () => {
    const overview = breakWorld(false, 3, 'recover.1 start.23').poll();
    expect(renderClusterStatus(overview).split('\n')[4]).toBe(VERDICT);
    expect(renderWriteStatus(overview)[0]?.text).toBe(VERDICT);
    expect(overview.steps?.[0]).toMatchObject({ action: 'stop', nodes: ['node2', 'node3'], risk: 'decision' });
  });

  it('compares them first if no record shows which was replaced', () => {
    const world = breakWorld(false, 3, 'recover.1 start.23');
    for (const { data } of world.nodes) Object.assign(data ?? {}, { recoveredFrom: undefined });
    expect(renderClusterStatus(world.poll()).split('\n')[4]).toBe(VERDICT);
    expect(listRisks(world.poll())).toEqual(['which-cluster none', 'rejoin decision', 'rejoin decision']);
    expect(formatTopText(world.poll(), { columns: 80 })).toMatch(/Alternatives:\n +- To keep.*\n +- To keep/s);
  });
});
