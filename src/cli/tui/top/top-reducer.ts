import { assertNever } from '../../../lib/assert.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import type { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import type { Key } from '../screen/keys.ts';
import { pageTopAfter, pageTopMax } from '../screen/page-view.ts';
import { zoomedBy } from './lane-lines.ts';
import { nextSortKey, shownNodes } from './node-order.ts';
import { openPage, selectedNode } from './top-pages.ts';
import type { ActionRequest, NodeOutput, TopEvent, TopState } from './top-state.ts';

const ACTION_KEYS: Readonly<Record<string, ActionRequest['action']>> = {
  S: 'stop',
  R: 'start',
  K: 'kill',
  T: 'transfer',
};

/** The state after an event. `overview` is the one on the screen, and `timeline` has what was before. */
export function reduceTop(
  state: TopState,
  event: TopEvent,
  overview: ClusterOverview,
  timeline: Pick<Timeline, 'firstMs'> = { firstMs: overview.atMs },
): TopState {
  switch (event.type) {
    case 'key': {
      const after = pressed({ ...state, message: undefined }, event.key, overview);
      const steps = after.zoom - state.zoom;
      if (steps === 0) return after;
      const seen = { overview, timeline, zoom: state.zoom };
      return { ...after, zoom: zoomedBy(steps, seen, state.size.columns) };
    }
    case 'read':
      return state.message === event.message ? { ...state, message: undefined } : state;
    case 'resized':
      return withinPage({ ...state, size: event.size }, overview);
    case 'output':
      return withOutput(state, event.output, overview);
    case 'acted': {
      const { text, isFailure } = event;
      return { ...state, request: undefined, message: { text, isFailure } };
    }
    default:
      return assertNever(event, 'event');
  }
}

function pressed(state: TopState, key: Key, overview: ClusterOverview): TopState {
  if (key.type === 'interrupt') return { ...state, end: 'interrupted' };
  if (state.request?.phase === 'asked') return answered(state, state.request, key);
  if (state.isTyping) return withinPage(typed(state, key), overview);
  const { page } = state;
  if (page === undefined) return command(state, key, overview);
  switch (page.type) {
    case 'node':
      return onNodePage(state, key, overview);
    case 'output':
      if (isBack(key) || (key.type === 'text' && key.character === 'l'))
        return { ...state, page: undefined, filter: '' };
      return scrolled(state, key, overview) ?? command(state, key, overview);
    case 'help':
    case 'problems':
      return scrolled(state, key, overview) ?? { ...state, page: undefined };
    default:
      return assertNever(page.type, 'page');
  }
}

/** Only `y` confirms an action. */
function answered(state: TopState, request: ActionRequest, key: Key): TopState {
  const isConfirmed = key.type === 'text' && key.character.toLowerCase() === 'y';
  return { ...state, request: isConfirmed ? { ...request, phase: 'running' } : undefined };
}

function isBack({ type }: Key): boolean {
  return type === 'escape' || type === 'enter' || type === 'backspace';
}

/** The filter works while it is typed. */
function typed(state: TopState, key: Key): TopState {
  const { filter } = state;
  switch (key.type) {
    case 'text':
      return { ...state, filter: filter + key.character };
    case 'backspace':
      return filter === '' ? { ...state, isTyping: false } : { ...state, filter: filter.slice(0, -1) };
    case 'enter':
      return { ...state, isTyping: false };
    case 'escape':
      return { ...state, isTyping: false, filter: '' };
    default:
      return state;
  }
}

/** On the page of a node, its keys scroll unless they select another one. */
function onNodePage(state: TopState, key: Key, overview: ClusterOverview): TopState {
  if (isBack(key)) return { ...state, page: undefined };
  const step = stepOf(key);
  if (step !== 0) return { ...moved(state, step, overview), page: { type: 'node', top: 0 } };
  return scrolled(state, key, overview) ?? command(state, key, overview);
}

function command(state: TopState, key: Key, overview: ClusterOverview): TopState {
  const step = stepOf(key);
  if (step !== 0) return moved(state, step, overview);
  switch (key.type === 'text' ? key.character : key.type) {
    case 'g':
    case 'home':
      return moved(state, Number.NEGATIVE_INFINITY, overview);
    case 'G':
    case 'end':
      return moved(state, Number.POSITIVE_INFINITY, overview);
    case 'enter':
      return { ...state, page: { type: 'node', top: 0 } };
    case 'escape':
      return { ...state, filter: '' };
    case 'l':
    case 'i':
      return lookedUp(state, key, overview);
    case '/':
      return { ...state, isTyping: true, filter: '' };
    case '!':
      return { ...state, page: { type: 'problems', top: 0 } };
    case '?':
      return { ...state, page: { type: 'help', top: 0 } };
    case 's': {
      const sort = nextSortKey(state.sort);
      return { ...state, sort, message: { text: `Sorted by ${sort}.`, isFailure: false } };
    }
    case 'p':
    case ' ':
      return { ...state, isPaused: !state.isPaused };
    case '+':
    case '=':
      return { ...state, zoom: state.zoom - 1 };
    case '-':
      return { ...state, zoom: state.zoom + 1 };
    case 'q':
      return { ...state, end: 'quit' };
    default:
      return key.type === 'text' ? asked(state, key.character, overview) : state;
  }
}

/** The output or the log of the selected node. They are files on its machine. */
function lookedUp(state: TopState, key: Key, overview: ClusterOverview): TopState {
  const node = selectedNode(state, overview);
  const isOutput = key.type === 'text' && key.character === 'l';
  if (node === undefined) return state;
  if (state.isLocal)
    return isOutput
      ? { ...state, page: { type: 'output', top: 0 }, filter: '' }
      : { ...state, end: 'inspect' };
  const program = overview.system === undefined ? 'raft' : 'etcd';
  const command = isOutput ? `journalctl -u ${program} -n 100` : `raft log inspect /var/lib/${program}`;
  return {
    ...state,
    message: { text: `On the machine of ${getNodeLabel(node)}: ${command}`, isFailure: false },
  };
}

/** New output moves the page up if it is at its end. */
function withOutput(state: TopState, output: NodeOutput, overview: ClusterOverview): TopState {
  const before = openPage(state, overview);
  const after = { ...state, output };
  const page = openPage(after, overview);
  if (before === undefined || page === undefined || state.page?.type !== 'output') return after;
  const isAtEnd = state.page.top >= pageTopMax(before, state.size);
  return isAtEnd ? { ...after, page: { ...state.page, top: pageTopMax(page, state.size) } } : after;
}

/** Asks whether the action of a letter is to be done to the selected node. */
function asked(state: TopState, character: string, overview: ClusterOverview): TopState {
  const action = state.mayAct ? ACTION_KEYS[character] : undefined;
  if (action === undefined) {
    const text = `Unknown key ${JSON.stringify(character)}. Press ? for help.`;
    return { ...state, message: { text, isFailure: false } };
  }
  const node = selectedNode(state, overview);
  // One action at a time: its result has one place on the screen.
  if (node === undefined || state.request !== undefined) return state;
  return { ...state, request: { action, node: getNodeLabel(node), phase: 'asked' } };
}

function stepOf(key: Key): -1 | 0 | 1 {
  const name = key.type === 'text' ? key.character : key.type;
  if (name === 'j' || name === 'down') return 1;
  return name === 'k' || name === 'up' ? -1 : 0;
}

/** Selects another node, `lines` further down. */
function moved(state: TopState, lines: number, overview: ClusterOverview): TopState {
  const nodes = shownNodes(overview, state);
  const from = nodes.findIndex(({ url }) => url === selectedNode(state, overview)?.url);
  const to = Math.max(0, Math.min(from + lines, nodes.length - 1));
  return { ...state, selected: nodes[to]?.url };
}

/** Scrolls the open page; undefined if the key does not scroll. */
function scrolled(state: TopState, key: Key, overview: ClusterOverview): TopState | undefined {
  const page = openPage(state, overview);
  if (page === undefined || state.page === undefined) return undefined;
  const top = pageTopAfter(page, state.size, state.page.top, key);
  return top === undefined ? undefined : { ...state, page: { ...state.page, top } };
}

/** Keeps the end of the page at the end of the screen. */
function withinPage(state: TopState, overview: ClusterOverview): TopState {
  const page = openPage(state, overview);
  if (page === undefined || state.page === undefined) return state;
  return { ...state, page: { ...state.page, top: Math.min(state.page.top, pageTopMax(page, state.size)) } };
}
