// The pages that `raft top` shows instead of the cluster view: help, problems, node detail and node output.

import { assertNever } from '../../../lib/assert.ts';
import { mergeBusyMachines } from '../../../operate/health/busy-machines.ts';
import { formatNodeRole, getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import type { KeyHelp } from '../screen/keys.ts';
import { type Line, line, wrapToLines } from '../screen/line.ts';
import { buildHelpPage, measurePage, type PageText } from '../screen/page-view.ts';
import { renderAllProblems } from './health-lines.ts';
import { renderNodeDetail } from './node-detail.ts';
import { filterAndSortNodes, includesIgnoreCase } from './node-order.ts';
import type { TopState } from './top-state.ts';

/** Returns the selected node, or else the first one in the table; undefined if the cluster has no nodes. */
export function findSelectedNode(state: TopState, overview: ClusterOverview): NodeOverview | undefined {
  const nodes = filterAndSortNodes(overview, state);
  return nodes.find(({ url }) => url === state.selectedUrl) ?? nodes[0];
}

/** Builds the page that `state.page` names; undefined if the cluster view is shown. */
export function buildCurrentPage(
  state: TopState,
  overview: ClusterOverview,
): (PageText & { readonly title: string }) | undefined {
  const { page } = state;
  const size = measurePage(state.size);
  if (page === undefined) return undefined;
  const node = findSelectedNode(state, overview);
  const name = node === undefined ? '' : getNodeLabel(node);
  switch (page.type) {
    case 'help':
      return { title: 'Help', ...buildHelpPage(listHelpEntries(state), TOP_LEGEND, size) };
    case 'problems': {
      const problems = mergeBusyMachines(overview);
      const lines = problems.length === 0 ? [line('No problems.')] : renderAllProblems(problems, size.columns);
      return { title: 'Problems', lines, legend: [], keyHints: { scroll: 'j k move', back: 'other keys go back' } };
    }
    case 'node': {
      const lines =
        node === undefined ? [] : renderNodeDetail(node, overview, size.columns, getNodeOutput(node, state));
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
  return matching?.flatMap((text) => wrapToLines(text, measurePage(state.size).columns)) ?? [line('Reading...', 'dim')];
}

function getNodeOutput(node: NodeOverview, { output }: TopState): readonly string[] | undefined {
  return output?.nodeName === getNodeLabel(node) ? output.lines : undefined;
}

const GENERAL_KEY_HELP: readonly KeyHelp[] = [
  ['↑ ↓  j k', 'select a node'],
  ['Enter', 'details of this node, or why it has ended; Esc goes back'],
  ['l', 'its output'],
  ['i', 'its log in the inspector; q comes back'],
  ['/', 'show only nodes, events and output with a text'],
  ['!', 'all problems, with what to do'],
  ['s', 'sort by name, lag, disk, rtt, event loop, cpu or memory'],
  ['+ -', 'zoom the timeline in or out'],
  ['p Space', 'freeze the screen, and go on; the nodes run'],
  ['?', 'this help'],
  ['q', 'quit'],
];

/** The keys that change the cluster. Each asks for confirmation. */
const ACTION_KEY_HELP: readonly KeyHelp[] = [
  ['S', 'stop the selected node'],
  ['R', 'start it again'],
  ['K', 'kill it, as a crash would'],
  ['T', 'transfer leadership to it'],
];

const COLUMN_HELP: readonly KeyHelp[] = [
  ['', ''],
  ['lag', 'the age of the first entry that the node lacks'],
  ['behind', 'how many entries it lacks'],
  ['disk p99', 'time of a write to disk with its fdatasync: 1 in 100 takes longer'],
  ['rtt', 'from the leader to the node and back, with its write to disk'],
  ['loop', 'event loop delay: high if the process is short of CPU'],
  ['p99', 'time to commit a write: 1 in 100 takes longer'],
];

/** Lists the lines of the help. The action keys go before the last two general keys, `?` and `q`. */
function listHelpEntries({ canChangeCluster }: { readonly canChangeCluster: boolean }): readonly KeyHelp[] {
  return [
    ...GENERAL_KEY_HELP.slice(0, -2),
    ...(canChangeCluster ? ACTION_KEY_HELP : []),
    ...GENERAL_KEY_HELP.slice(-2),
    ...COLUMN_HELP,
  ];
}

const TOP_LEGEND = [line('! marks a problem, - is unknown', 'dim')];
