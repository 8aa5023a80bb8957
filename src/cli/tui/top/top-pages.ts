// The pages that `raft top` shows instead of the cluster view: help, problems, events, clients, and those of a node.

import { assertNever } from '../../../lib/assert.ts';
import { mergeBusyHosts } from '../../../operate/health/busy-hosts.ts';
import { formatNodeRole, getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import type { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import type { KeyHelp } from '../screen/keys.ts';
import { type Line, line, wrapToLines } from '../screen/line.ts';
import { buildHelpPage, measurePage, type PageText } from '../screen/page-view.ts';
import { renderClientTable } from './client-table.ts';
import { buildEventsPage } from './events-page.ts';
import { renderAllProblems } from './health-lines.ts';
import { renderNodeDetail } from './node-detail.ts';
import { filterAndSortNodes, includesIgnoreCase } from './node-order.ts';
import { buildInitialTimeline, renderNodeCharts } from './timeline-view.ts';
import { canUseActionKey, type TopState } from './top-state.ts';

/** The rows of a node's page that its fields and headings take. The charts and the events share the rest. */
const NODE_TEXT_ROWS = 16;

/** Returns the selected node, or else the first one in the table; undefined if the cluster has no nodes. */
export function findSelectedNode(state: TopState, overview: ClusterOverview): NodeOverview | undefined {
  const nodes = filterAndSortNodes(overview, state);
  return nodes.find(({ url }) => url === state.selectedUrl) ?? nodes[0];
}

/** Builds the page that `state.page` names, if it is a text. The timeline does not affect its length. */
export function buildCurrentPage(
  state: TopState,
  overview: ClusterOverview,
  knownTimeline?: Timeline,
): (PageText & { readonly title: string; readonly viewport?: { readonly top: number } }) | undefined {
  const { page } = state;
  const size = measurePage(state.size);
  if (page === undefined || page.type === 'browser') return undefined;
  const node = findSelectedNode(state, overview);
  const name = node === undefined ? '' : getNodeLabel(node);
  switch (page.type) {
    case 'help': {
      const actionKeys = ACTION_KEY_HELP.filter(([key]) => canUseActionKey(state, key));
      const entries = [...GENERAL_KEY_HELP, ...actionKeys, ...COLUMN_HELP];
      return { title: 'Help', ...buildHelpPage(entries, TOP_LEGEND, size) };
    }
    case 'problems': {
      const problems = mergeBusyHosts(overview);
      const lines =
        problems.length === 0 ? [line('No problems.')] : renderAllProblems(problems, overview, size.columns);
      return { title: 'Problems', lines, legend: [], keyHints: { scroll: 'j k move', back: 'Esc goes back' } };
    }
    case 'events':
      return buildEventsPage(state, overview);
    case 'clients': {
      const lines = renderClientTable(overview, size.columns);
      return {
        title: 'Busiest clients, last 5 s',
        lines,
        legend: [],
        keyHints: { scroll: 'j k move', back: 'Esc goes back' },
      };
    }
    case 'node': {
      const timeline = knownTimeline ?? buildInitialTimeline(overview);
      const chartSize = { ...size, rows: Math.max(3, Math.floor((size.rows - NODE_TEXT_ROWS) / 2)) };
      const charts = node && renderNodeCharts({ overview, timeline, nodes: [node], zoom: state.zoom }, node, chartSize);
      const lines =
        node === undefined ? [] : renderNodeDetail(node, overview, size.columns, getNodeOutput(node, state), charts);
      const title = node === undefined ? '' : `${name}  ${formatNodeRole(node, overview.leader)}`;
      return { title, lines, legend: [], keyHints: { scroll: 'PgUp PgDn move', back: 'Esc goes back' } };
    }
    case 'output': {
      const lines = node === undefined ? [] : renderOutput(node, state);
      const keyHints = { scroll: 'j k move', back: '/ filters, Esc goes back' };
      return { title: `Output of ${name}`, lines, legend: [], keyHints };
    }
    default:
      return assertNever(page.type, 'page');
  }
}

function renderOutput(node: NodeOverview, state: TopState): readonly Line[] {
  const matching = getNodeOutput(node, state)?.filter((text) => includesIgnoreCase(text, state.filter));
  return matching?.flatMap((text) => wrapToLines(text, measurePage(state.size).columns)) ?? [line('Loading...', 'dim')];
}

function getNodeOutput(node: NodeOverview, { output }: TopState): readonly string[] | undefined {
  return output?.nodeName === getNodeLabel(node) ? output.lines : undefined;
}

const GENERAL_KEY_HELP: readonly KeyHelp[] = [
  ['↑ ↓  j k', 'select a node; g G or Home End: the first or last'],
  ['Enter l', 'show its details or why it is down, or its process output'],
  ['i a', 'open its Raft log, or all logs side by side; q returns here'],
  ['e', 'list events and outages; Enter opens the log at the selected one'],
  ['d L', 'browse the data in the store, or list the locks and elections'],
  ['/', 'filter nodes, events and output; Esc clears the filter'],
  ['! c', 'list all problems and their fixes, or the busiest clients'],
  ['s', 'sort by name, lag, disk, rtt, event loop, cpu or memory'],
  ['+ -', 'zoom the timeline in or out'],
  ['p Space', 'freeze or unfreeze the screen; the nodes keep running'],
  ['q', 'go back, or quit from the first page'],
];

/** The keys that change the cluster. Each asks for confirmation. */
const ACTION_KEY_HELP: readonly KeyHelp[] = [
  ['S', 'stop the selected node'],
  ['R', 'start it'],
  ['K', 'kill it with SIGKILL'],
  ['T', 'transfer leadership to it'],
];

const COLUMN_HELP: readonly KeyHelp[] = [
  ['delay', 'age of the oldest entry that the node is missing'],
  ['behind', 'number of entries that the node is missing'],
  ['disk p99', 'time to write and sync the log, 99th percentile'],
  ['rtt', 'round trip from the leader, including the disk write'],
  ['loop', 'event loop delay: high if the process is short of CPU'],
  ['Commit p99', 'time to commit a write, 99th percentile'],
];

const TOP_LEGEND = [line('! marks a problem, - an unknown value', 'dim')];
