// The screen of `raft top`. The sizes of its panels depend only on the terminal and the number of nodes, so that
// nothing moves when a problem appears. The input is an overview: the status of all nodes at one point in time.

import { Box } from 'ink';
import type { ReactElement, ReactNode } from 'react';
import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { Page, Panel, Rows, Screen } from '../screen/components.tsx';
import { type Line, line, measureLine, span, type TerminalSize, wrapSpans } from '../screen/line.ts';
import {
  describeLeader,
  describeMembershipChange,
  fitProblems,
  renderClusterEvents,
  renderClusterFacts,
  renderLocks,
  renderUpgradeStatus,
  renderWriteStatus,
} from './health-lines.ts';
import { renderFields } from './node-detail.ts';
import { filterAndSortNodes, includesIgnoreCase } from './node-order.ts';
import { renderNodeTable } from './node-table.ts';
import {
  buildInitialTimeline,
  renderChart,
  renderLanes,
  selectVisibleNodes,
  type TimelineInput,
} from './timeline-view.ts';
import { buildCurrentPage, findSelectedNode } from './top-pages.ts';
import { getTimelineColumns, isWide, type TopState } from './top-state.ts';
import { Confirmation, renderKeyBar, renderNotice } from './top-status.tsx';

/** Below this height, the health has no frame, which leaves two more rows for nodes. */
const FRAMED_ROWS_MIN = 16;

/** From this height on, the health is taller, and each chart has a panel of its own. */
const TALL_ROWS_MIN = 36;

interface ViewProps extends TimelineInput {
  readonly state: TopState;
}

interface SizedProps extends ViewProps {
  readonly height: number;
}

export const WAITING_SCREEN = <Rows>{[line('Asking the nodes...', 'dim')]}</Rows>;

/** `keyBar` replaces the usual keys in the status bar. */
export function renderTopScreen(
  state: TopState,
  overview: ClusterOverview,
  timeline = buildInitialTimeline(overview),
  keyBar?: Line,
): ReactElement {
  const { size, zoom } = state;
  const notice = renderNotice(state, overview.atMs);
  const page = buildCurrentPage(state, overview);
  if (page !== undefined)
    return (
      <Page title={line(page.title, 'bold')} page={page} size={size} top={state.page?.top ?? 0} status={notice}>
        <Confirmation state={state} />
      </Page>
    );
  const nodes = filterAndSortNodes(overview, state);
  const view = { state, overview, timeline, nodes, zoom, selectedUrl: findSelectedNode(state, overview)?.url ?? '' };
  const isFramed = size.rows >= FRAMED_ROWS_MIN;
  const healthHeight = isFramed ? (size.rows < TALL_ROWS_MIN ? 6 : 8) : 3;
  const freeRows = size.rows - 1 - healthHeight;
  const tableHeight = overview.nodes.length + 3;
  const historyHeight = freeRows - tableHeight < 3 ? 0 : freeRows - tableHeight;
  const brief = fitProblems(overview, { columns: Number.POSITIVE_INFINITY, rows: 2 });
  const moreHint = isFramed ? [] : brief.moreHint;
  const keys = keyBar ?? renderKeyBar(state, size.columns - measureLine(moreHint));
  return (
    <Screen size={size} status={notice ?? keys} statusRight={notice ? [] : moreHint}>
      {isFramed ? (
        <Health {...view} height={healthHeight} />
      ) : (
        <Rows height={healthHeight}>
          {[
            ...wrapSpans(renderWriteStatus(overview), brief.lines.length === 0 ? size.columns : Number.MAX_VALUE, ' '),
            ...brief.lines,
          ]}
        </Rows>
      )}
      <Nodes {...view} height={freeRows - historyHeight} />
      {historyHeight > 0 && <History {...view} height={historyHeight} />}
      <Confirmation state={state} />
    </Screen>
  );
}

function Health(view: SizedProps): ReactNode {
  const { overview, state, height } = view;
  const { problems, atMs, system } = overview;
  const isSplit = isWide(state.size);
  const columns = getTimelineColumns(state.size);
  const status = wrapSpans(renderWriteStatus(overview), columns, ' ');
  const leader = line(describeLeader(overview), overview.leader === null ? 'note' : 'key');
  const clock = span(formatRecentTime(atMs, atMs), 'dim');
  const { lines, moreHint } = fitProblems(overview, { columns, rows: height - 2 - (isSplit ? 0 : status.length) });
  const top = [...status, ...(isSplit ? [leader] : lines), ...renderUpgradeStatus(overview, columns)];
  const body = [...top, ...renderLocks(overview, height - 2 - top.length)];
  const title = line(system?.title ?? 'Cluster', 'bold');
  const tone = overview.canWrite
    ? problems.length === 0
      ? 'dim'
      : 'note'
    : overview.writes === 'unknown'
      ? 'note'
      : 'fatal';
  const facts = renderClusterFacts(overview);
  if (!isSplit) {
    const hasRoom = measureLine([...title, ...leader, clock]) + 4 <= columns;
    return (
      <Panel
        title={title}
        titleRight={hasRoom ? [...leader, span('  '), clock] : [clock]}
        footer={moreHint}
        tone={tone}
        height={height}
      >
        {problems.length === 0 ? [...body, ...facts] : body}
      </Panel>
    );
  }
  return (
    <Box height={height}>
      <Panel title={title} titleRight={[clock]} tone={tone} width={columns + 4}>
        {[...body, ...facts]}
      </Panel>
      <Panel title={line('Problems', 'bold')} footer={moreHint} tone={tone}>
        {problems.length === 0 ? [line('No problems.', 'dim')] : lines}
      </Panel>
    </Box>
  );
}

function Nodes({ overview, nodes, selectedUrl, state, height }: SizedProps): ReactNode {
  const visible = selectVisibleNodes(nodes, selectedUrl, height - 3);
  const count = visible.length < overview.nodes.length ? `${visible.length} of ${overview.nodes.length} nodes, ` : '';
  return (
    <Panel
      title={line('Nodes', 'bold')}
      titleRight={line(`${count}by ${state.sort}`, 'dim')}
      footer={line(describeMembershipChange(overview), 'note')}
      height={height}
    >
      {({ columns }) => renderNodeTable(visible, overview, columns, selectedUrl)}
    </Panel>
  );
}

/** The timeline, and beside or below it the events. A wide and tall screen also shows the selected node. */
function History(view: SizedProps): ReactNode {
  const { overview, state, height } = view;
  const isSplit = isWide(state.size);
  const isTall = state.size.rows >= TALL_ROWS_MIN;
  const eventRows = isTall ? Math.floor(height / 4) : height - overview.nodes.length - 4;
  const hasEvents = isSplit || eventRows >= 3;
  const node = isSplit && height >= 20 ? findSelectedNode(state, overview) : undefined;
  const events = overview.events.filter(({ node, message }) => includesIgnoreCase(`${node} ${message}`, state.filter));
  return (
    <Box height={height} flexDirection={isSplit ? 'row' : 'column'}>
      <Timeline {...view} height={isSplit || !hasEvents ? height : height - eventRows} />
      <Box flexGrow={1} flexDirection="column">
        {node && (
          <Panel title={line(getNodeLabel(node), 'bold')} titleRight={line('selected', 'dim')} height={13}>
            {({ columns }) => renderFields(node, columns)}
          </Panel>
        )}
        {hasEvents && (
          <Panel title={line('Events', 'bold')}>
            {({ rows }) => renderClusterEvents(events.slice(0, rows), overview)}
          </Panel>
        )}
      </Box>
    </Box>
  );
}

/** The lanes and the two charts, which share a time axis. If rows are scarce, each chart is one row below the lanes. */
function Timeline(view: SizedProps): ReactNode {
  const { overview, state, height } = view;
  const columns = getTimelineColumns(state.size);
  const { lines, period, legend } = renderLanes(view, { columns, rows: height - 2 });
  const lanesHeight = overview.nodes.length + 2;
  const chartSize = { columns, rows: Math.max(1, Math.floor((height - lanesHeight) / 2)) };
  const hasChartPanels = height - lanesHeight >= 8;
  const drawWrites = (size: TerminalSize) => renderChart(view, 'writesPerSecond', size);
  const drawLatency = (size: TerminalSize) => renderChart(view, 'commitP99Ms', size);
  const count = lines.length < view.nodes.length ? `${lines.length} of ${view.nodes.length} nodes, ` : '';
  return (
    <Box width={columns + 4} height={height} flexShrink={0} flexDirection="column">
      <Panel
        title={line('Timeline', 'bold')}
        titleRight={line(count + period, 'dim')}
        footer={legend}
        height={hasChartPanels ? lanesHeight : height}
      >
        {hasChartPanels ? lines : [...lines, ...drawWrites(chartSize), ...drawLatency(chartSize)]}
      </Panel>
      {hasChartPanels && (
        <Panel title={line('Writes', 'bold')} height={Math.ceil((height - lanesHeight) / 2)}>
          {drawWrites}
        </Panel>
      )}
      {hasChartPanels && <Panel title={line('Commit latency, p99', 'bold')}>{drawLatency}</Panel>}
    </Box>
  );
}
