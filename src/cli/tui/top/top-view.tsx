// The screen of `raft top`. The input is an overview: the status of all nodes at one point in time.

import { Box } from 'ink';
import type { ReactElement, ReactNode } from 'react';
import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatCount } from '../../../lib/text/format.ts';
import { describeStoreSize, getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import type { TimeGrid } from '../../../operate/monitor/timeline/cells.ts';
import { Page, Panel, Rows, Screen } from '../screen/components.tsx';
import { type Line, line, measureLine, PANEL_FRAME, span, wrapSpans } from '../screen/line.ts';
import { getPageScrollMax } from '../screen/page-view.ts';
import { buildBrowserPage } from './browser-page.ts';
import { renderTimeTicks } from './chart.ts';
import { renderLatestOutage } from './events-page.ts';
import {
  describeLeader,
  describeMembershipChange,
  fitProblems,
  renderClusterEvents,
  renderClusterFacts,
  renderLocks,
  renderTerm,
  renderUpgradeStatus,
  renderWriteStatus,
} from './health-lines.ts';
import { renderFields, renderNodeDetail } from './node-detail.ts';
import { filterAndSortNodes, includesIgnoreCase } from './node-order.ts';
import { renderNodeTable } from './node-table.ts';
import {
  buildChart,
  buildInitialTimeline,
  buildScreenGrid,
  renderLanes,
  SCALE_WIDTH,
  selectVisibleNodes,
  type TimelineInput,
} from './timeline-view.ts';
import { planLayout, type TopLayout } from './top-layout.ts';
import { buildCurrentPage, findSelectedNode } from './top-pages.ts';
import type { TopState } from './top-state.ts';
import { Confirmation, renderKeyBar, renderNotice } from './top-status.tsx';

interface ViewProps extends TimelineInput {
  readonly state: TopState;
  readonly layout: TopLayout;
  readonly latestOutage: Line;
}

export const WAITING_SCREEN = <Rows>{[line('Connecting to the nodes...', 'dim')]}</Rows>;

/** `keyBar` replaces the usual keys in the status bar. */
export function renderTopScreen(
  state: TopState,
  overview: ClusterOverview,
  timeline = buildInitialTimeline(overview),
  keyBar?: Line,
): ReactElement {
  const { size, zoom } = state;
  const notice = renderNotice(state, overview.atMs);
  if (state.browser !== undefined) {
    const { title, titleRight, footer, keys, renderBody } = buildBrowserPage(state, state.browser, overview);
    // A filter is how one finds a key, so the keys for the next step stay in view.
    const hasRoom = notice && !state.isTypingFilter && measureLine([...notice, ...title]) + 8 <= size.columns;
    const isInTitle = hasRoom && state.message === undefined;
    return (
      <Screen size={size} status={isInTitle ? keys : (notice ?? keys)}>
        <Panel title={title} titleRight={isInTitle ? notice : titleRight} footer={footer}>
          {renderBody()}
        </Panel>
      </Screen>
    );
  }
  const page = buildCurrentPage(state, overview, timeline);
  if (page !== undefined)
    return (
      <Page
        title={line(page.title, 'bold')}
        page={page}
        size={size}
        top={page.viewport?.top ?? Math.min(state.page?.top ?? 0, getPageScrollMax(page, size))}
        status={notice}
      >
        <Confirmation state={state} overview={overview} />
      </Page>
    );
  const nodes = filterAndSortNodes(overview, state);
  const layout = planLayout(size, overview.nodes.length);
  const selectedUrl = findSelectedNode(state, overview)?.url ?? '';
  const latestOutage = renderLatestOutage(state, overview);
  const view = { state, overview, timeline, nodes, zoom, selectedUrl, layout, latestOutage };
  const { isFramed, healthHeight } = layout;
  const brief = fitProblems(overview, { columns: Number.POSITIVE_INFINITY, rows: 2 });
  const moreHint = isFramed ? [] : brief.moreHint;
  const keys = keyBar ?? renderKeyBar(state, size.columns - measureLine(moreHint));
  return (
    <Screen size={size} status={notice ?? keys} statusRight={notice ? [] : moreHint}>
      {isFramed ? (
        <Health {...view} />
      ) : (
        <Rows height={healthHeight}>
          {[
            ...renderStatus(overview, size.columns, brief.lines.length === 0 ? size.columns : Number.MAX_VALUE),
            ...brief.lines,
          ]}
        </Rows>
      )}
      <Nodes {...view} />
      {layout.historyHeight > 0 && <History {...view} />}
      <Confirmation state={state} overview={overview} />
    </Screen>
  );
}

/** Renders whether writes are possible, and the term unless it would take a row from the problems. */
function renderStatus(overview: ClusterOverview, columns: number, wrapColumns = columns): readonly Line[] {
  const status = wrapSpans(renderWriteStatus(overview), wrapColumns, ' ');
  const withTerm = wrapSpans([...renderWriteStatus(overview), ...renderTerm(overview)], columns, ' ');
  return withTerm.length === status.length ? withTerm : status;
}

function Health({ overview, layout, latestOutage }: ViewProps): ReactNode {
  const { problems, atMs, system } = overview;
  const { isWide, healthHeight: height, healthWidth } = layout;
  const columns = healthWidth - PANEL_FRAME.columns;
  const status = renderStatus(overview, columns);
  const leader = line(describeLeader(overview), overview.leader === null ? 'note' : 'key');
  const clock = span(formatRecentTime(atMs, atMs), 'dim');
  const { lines, moreHint } = fitProblems(overview, { columns, rows: height - 2 - (isWide ? 0 : status.length) });
  const top = [...status, ...(isWide ? [leader] : lines), ...renderUpgradeStatus(overview, columns)];
  const body = [...top, ...renderLocks(overview, height - 2 - top.length)];
  const title = line(system?.title ?? 'Cluster', 'bold');
  const isRefusing = !overview.canWrite && overview.writes !== 'unknown';
  const tone = isRefusing ? 'fatal' : overview.canWrite && problems.length === 0 ? 'dim' : 'note';
  const facts = renderClusterFacts(overview, columns);
  if (!isWide) {
    const hasRoom = measureLine([...title, ...leader, clock]) + 4 <= columns;
    const gap = moreHint.length > 0 && latestOutage.length > 0 ? line('  ') : [];
    return (
      <Panel
        title={title}
        titleRight={hasRoom ? [...leader, span('  '), clock] : [clock]}
        footer={[...moreHint, ...gap, ...latestOutage]}
        tone={tone}
        height={height}
      >
        {problems.length === 0 ? [...body, ...facts] : body}
      </Panel>
    );
  }
  return (
    <Box height={height}>
      <Panel title={title} titleRight={[clock]} footer={latestOutage} tone={tone} width={healthWidth}>
        {[...body, ...facts]}
      </Panel>
      <Panel title={line('Problems', 'bold')} footer={moreHint} tone={tone}>
        {problems.length === 0 ? [line('No problems.', 'dim')] : lines}
      </Panel>
    </Box>
  );
}

function Nodes({ overview, nodes, selectedUrl, state, layout, latestOutage }: ViewProps): ReactNode {
  const { tableHeight: height, isFramed } = layout;
  const visible = selectVisibleNodes(nodes, selectedUrl, height - 3);
  const count = visible.length < overview.nodes.length ? `${visible.length} of ${overview.nodes.length} nodes, ` : '';
  const title = line('Nodes', 'bold');
  const order = line(`${count}sorted by ${state.sort}`, 'dim');
  const note = overview.lostContact ? describeLeader(overview) : describeMembershipChange(overview);
  const reads = formatCount(overview.traffic?.readsPerSecond ?? null);
  const rates = span(`reads/s ${reads}  writes/s ${formatCount(overview.history.writesPerSecond.at(-1) ?? null)}  `);
  const hasRoom = measureLine([...title, rates, ...order]) + 4 <= state.size.columns - PANEL_FRAME.columns;
  const storeSize = overview.store ? line(describeStoreSize(overview.store)) : [];
  // The outage is in the frame of the health, unless the screen is too low for one.
  const usualFooter = isFramed || latestOutage.length === 0 ? storeSize : latestOutage;
  return (
    <Panel
      title={title}
      titleRight={hasRoom ? [rates, ...order] : order}
      footer={note === '' ? usualFooter : line(note, overview.lostContact ? 'note' : 'key')}
      height={height}
    >
      {({ columns }) => renderNodeTable(visible, overview, columns, selectedUrl, state.sort)}
    </Panel>
  );
}

/** The lanes, the charts and the events. A wide and tall screen also shows the selected node. */
function History(view: ViewProps): ReactNode {
  const { overview, state, layout } = view;
  const { isWide, isStacked, lanesWidth, historyHeight } = layout;
  const grid = buildScreenGrid(view, lanesWidth - PANEL_FRAME.columns);
  const chartColumns = (isStacked ? lanesWidth : state.size.columns - lanesWidth) - PANEL_FRAME.columns;
  // Below the lanes, the charts have the same columns as the lanes.
  const count = isStacked ? grid.count : chartColumns - SCALE_WIDTH;
  // `system` is set only for etcd, which does not report its commit latency.
  const hasLatency = !overview.system && !layout.hasEventsBeside;
  const metrics = hasLatency ? (['writesPerSecond', 'commitP99Ms'] as const) : (['writesPerSecond'] as const);
  const charts = (layout.hasCharts ? metrics : []).map((metric) => {
    const chart = buildChart(view, metric, grid, count);
    const axis = renderTimeTicks(chart.grid, chartColumns);
    return (
      <Panel key={metric} title={line(chart.title, 'bold')} titleRight={line(chart.current, 'bold')} axis={axis}>
        {chart.render}
      </Panel>
    );
  });
  const events = <Events {...view} />;
  const hasSidebar = isStacked && isWide;
  const node = hasSidebar ? findSelectedNode(state, overview) : undefined;
  return (
    <Box height={historyHeight}>
      <Box width={lanesWidth} flexShrink={0} flexDirection="column">
        <Lanes {...view} grid={grid} />
        {isStacked && charts}
        {layout.hasEventsBelow && !hasSidebar && events}
      </Box>
      <Box flexGrow={1} flexDirection="column">
        {!isStacked && charts}
        {node && (
          <Panel title={line(getNodeLabel(node), 'bold')} titleRight={line('selected', 'dim')} height={14}>
            {({ columns }) =>
              node.state === 'running'
                ? renderFields(node, columns, overview.leader)
                : renderNodeDetail(node, { ...overview, problems: [] }, columns)
            }
          </Panel>
        )}
        {(hasSidebar || layout.hasEventsBeside) && events}
      </Box>
    </Box>
  );
}

function Lanes({ grid, ...view }: ViewProps & { readonly grid: TimeGrid }): ReactNode {
  const { lanesHeight, lanesWidth } = view.layout;
  const [shown, total] = [lanesHeight - 2, view.nodes.length];
  const { lines, legendOverflow } = renderLanes(view, grid, { columns: lanesWidth - PANEL_FRAME.columns, rows: shown });
  return (
    <Panel
      title={line('Timeline', 'bold')}
      titleRight={shown < total ? line(`${shown} of ${total} nodes`, 'dim') : legendOverflow}
      axis={renderTimeTicks(grid, lanesWidth - PANEL_FRAME.columns)}
      height={lanesHeight}
    >
      {lines}
    </Panel>
  );
}

function Events({ overview, state }: ViewProps): ReactNode {
  const events = overview.events.filter(({ node, message }) => includesIgnoreCase(`${node} ${message}`, state.filter));
  return (
    <Panel title={line('Events', 'bold')} titleRight={line('e shows outages', 'dim')}>
      {({ rows, columns }) => renderClusterEvents(events.slice(0, rows), overview, columns).slice(0, rows)}
    </Panel>
  );
}
