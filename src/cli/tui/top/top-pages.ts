import { assertNever } from '../../../lib/assert.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import { helpPage } from '../screen/help-view.ts';
import type { KeyHelp } from '../screen/keys.ts';
import { line } from '../screen/line.ts';
import type { Page } from '../screen/page-view.ts';
import { wrapWords } from '../screen/width.ts';
import { allProblemLines } from './health-lines.ts';
import { nodeDetailLines } from './node-detail.ts';
import { hasText, shownNodes } from './node-order.ts';
import type { TopState } from './top-state.ts';

/** The selected node; undefined if the cluster has none. */
export function selectedNode(
  state: Pick<TopState, 'selected' | 'sort' | 'filter' | 'page'>,
  overview: ClusterOverview,
): NodeOverview | undefined {
  const nodes = shownNodes(overview, state);
  return nodes.find(({ url }) => url === state.selected) ?? nodes[0];
}

/** The page that covers the cluster; undefined if none does. */
export function openPage(state: TopState, overview: ClusterOverview): Page | undefined {
  const { page, size } = state;
  if (page === undefined) return undefined;
  switch (page.type) {
    case 'help':
      return helpPage(topKeys(state), TOP_LEGEND, size);
    case 'problems': {
      const lines = allProblemLines(overview.problems, size.columns);
      return {
        lines: lines.length === 0 ? [line('No problems.')] : lines,
        legend: [],
        keys: { scroll: 'j k move', back: 'other keys go back' },
      };
    }
    case 'node': {
      const node = selectedNode(state, overview);
      return {
        lines:
          node === undefined
            ? []
            : nodeDetailLines(node, overview, { columns: size.columns, output: outputOf(node, state) }),
        legend: [],
        keys: { scroll: 'PgUp PgDn move', back: 'Esc goes back' },
      };
    }
    case 'output': {
      const node = selectedNode(state, overview);
      const lines = node === undefined ? [] : outputOf(node, state);
      return {
        lines:
          lines === undefined
            ? [line('Reading...', 'dim')]
            : lines
                .filter((text) => hasText(text, state.filter))
                .flatMap((text) => wrapWords(text, size.columns).map((part) => line(part))),
        legend: [],
        keys: {
          scroll: 'j k move',
          back: `/ filters, Esc goes back   ${node === undefined ? '' : getNodeLabel(node)}`,
        },
      };
    }
    default:
      return assertNever(page.type, 'page');
  }
}

/** What was read of its output; undefined if nothing was. */
function outputOf(node: NodeOverview, { output }: TopState): readonly string[] | undefined {
  return output?.node === getNodeLabel(node) ? output.lines : undefined;
}

/** The keys of `raft top`, for its help. */
const KEYS: readonly KeyHelp[] = [
  ['↑ ↓  j k', 'select a node'],
  ['Enter', 'details of this node, or why it has ended; Esc goes back'],
  ['l', 'its output'],
  ['i', 'its log in the inspector; q comes back'],
  ['/', 'show only nodes, events and output with a text'],
  ['!', 'all problems, with what to do'],
  ['s', 'sort by name, lag, disk, rtt, event loop, cpu or memory'],
  ['+ -', 'shorter or longer columns for the lanes'],
  ['p Space', 'freeze the screen, and go on; the nodes run'],
  ['?', 'this help'],
  ['q', 'quit'],
];

/** The keys that change the cluster; they ask first. */
const ACTION_KEYS: readonly KeyHelp[] = [
  ['S', 'stop the selected node'],
  ['R', 'start it again'],
  ['K', 'kill it, as a crash would'],
  ['T', 'transfer leadership to it'],
];

/** The columns that need an explanation. */
const COLUMNS: readonly KeyHelp[] = [
  ['', ''],
  ['lag', 'the age of the first entry that the node lacks'],
  ['entries', 'how many entries it lacks'],
  ['disk p99', 'time of a write to disk with its fdatasync: 1 in 100 takes longer'],
  ['rtt', 'from the leader to the node and back, with its write to disk'],
  ['event loop', 'how late timers fire: high if the process is short of CPU'],
];

function topKeys({ mayAct }: { readonly mayAct: boolean }): readonly KeyHelp[] {
  return [...KEYS.slice(0, -2), ...(mayAct ? ACTION_KEYS : []), ...KEYS.slice(-2), ...COLUMNS];
}

const TOP_LEGEND = [line('! marks a problem, - is unknown', 'dim')];
