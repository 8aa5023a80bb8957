import { assertNever } from '../../../lib/assert.ts';
import { findPodName } from '../../../lib/text/pods.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import type { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { getKeyName, type Key } from '../screen/keys.ts';
import { isTooSmall, PANEL_FRAME } from '../screen/line.ts';
import { getPageScrollMax, scrollPage } from '../screen/page-view.ts';
import { handleBrowserKey, openBrowser } from './browser-keys.ts';
import { type EventSubject, moveEventSelection } from './event-selection.ts';
import { buildEventsPage } from './events-page.ts';
import { filterAndSortNodes, getNextSortKey } from './node-order.ts';
import { adjustZoom } from './timeline-view.ts';
import { planLayout } from './top-layout.ts';
import { buildCurrentPage, findSelectedNode } from './top-pages.ts';
import {
  ACTIONS_BY_KEY,
  canUseActionKey,
  isShutdown,
  type NodeOutput,
  type TopEvent,
  type TopState,
} from './top-state.ts';

/** Returns the state of `raft top` after an event. `overview` is the cluster status on the screen. */
export function reduceTop(
  state: TopState,
  event: TopEvent,
  overview: ClusterOverview,
  timeline: Pick<Timeline, 'firstOverviewAtMs'> = { firstOverviewAtMs: overview.atMs },
): TopState {
  switch (event.type) {
    case 'key': {
      // The marked row may be only the first that the filter or the order leaves, and the key may change either.
      const selectedUrl =
        (state.isTypingFilter ? undefined : findSelectedNode(state, overview)?.url) ?? state.selectedUrl;
      const nextState = handleKey({ ...state, selectedUrl, message: undefined }, event.key, overview);
      const zoomSteps = nextState.zoom - state.zoom;
      if (zoomSteps === 0) return nextState;
      // Limit the new zoom to the scales that exist.
      const view = { overview, timeline, zoom: state.zoom };
      const { lanesWidth } = planLayout(state.size, overview.nodes.length);
      return { ...nextState, zoom: adjustZoom(zoomSteps, view, lanesWidth - PANEL_FRAME.columns) };
    }
    case 'message-expired':
      return state.message === event.message ? { ...state, message: undefined } : state;
    case 'resized':
      return clampPageScroll({ ...state, size: event.size }, overview);
    case 'output':
      return handleOutput(state, event.output, overview);
    case 'store-read':
      return { ...state, browser: state.browser && { ...state.browser, result: event.result } };
    case 'action-finished': {
      // The result of one action must not hide the failure of another.
      const failure = state.message?.isFailure ? `${state.message.text} ` : '';
      const message = { text: failure + event.result.text, isFailure: event.result.isFailure || failure !== '' };
      const runningActions = state.runningActions.filter((each) => each !== event.request);
      const stopped = isShutdown(event.request) && !event.result.isFailure && { [event.request.nodeName]: event.atMs };
      return { ...state, runningActions, stoppedAtMs: { ...state.stoppedAtMs, ...stopped }, message };
    }
    default:
      return assertNever(event, 'event');
  }
}

function handleKey(state: TopState, key: Key, overview: ClusterOverview): TopState {
  if (key.type === 'interrupt') return { ...state, exitReason: 'interrupted' };
  if (key.type === 'paste' && !state.isTypingFilter) return state;
  if (state.pendingAction !== undefined) {
    const confirmed = getKeyName(key).toLowerCase() === 'y' ? [state.pendingAction] : [];
    // Otherwise a pasted "SyntaxError" would ask to stop a node, and confirm it.
    if (confirmed.length > 0 && key.type === 'text' && key.mayBePasted) return state;
    return { ...state, pendingAction: undefined, runningActions: [...state.runningActions, ...confirmed] };
  }
  if (state.isTypingFilter) return clampPageScroll(handleFilterKey(state, key), overview);
  const { page } = state;
  // A screen that is too small shows no page, only the advice to press q.
  const isQuitting = isTooSmall(state.size) && getKeyName(key) === 'q';
  if (page === undefined || isQuitting) return handleGeneralKey(state, key, overview);
  switch (page.type) {
    case 'node':
      return handleNodePageKey(state, key, overview);
    case 'output':
      if (isBackKey(key) || getKeyName(key) === 'l') return { ...state, page: undefined, filter: '' };
      return scrollCurrentPage(state, key, overview) ?? handleGeneralKey(state, key, overview);
    case 'events':
      return handleEventsPageKey(state, key, overview);
    case 'browser':
      return state.browser ? handleBrowserKey(state, state.browser, key, overview) : state;
    case 'help':
    case 'problems':
    case 'clients':
      return scrollCurrentPage(state, key, overview) ?? { ...state, page: undefined };
    default:
      return assertNever(page.type, 'page');
  }
}

function isBackKey(key: Key): boolean {
  return ['q', 'escape', 'enter', 'backspace'].includes(getKeyName(key));
}

function handleFilterKey(state: TopState, key: Key): TopState {
  const { filter } = state;
  switch (key.type) {
    case 'text':
      return { ...state, filter: filter + key.character };
    case 'paste':
      return { ...state, filter: filter + key.text };
    case 'backspace':
      return filter === '' ? { ...state, isTypingFilter: false } : { ...state, filter: filter.slice(0, -1) };
    case 'enter':
      return { ...state, isTypingFilter: false };
    case 'escape':
      return { ...state, isTypingFilter: false, filter: '' };
    default:
      return state;
  }
}

/** Handles a key on the node detail page. Up and down select another node; other movement keys scroll. */
function handleNodePageKey(state: TopState, key: Key, overview: ClusterOverview): TopState {
  if (isBackKey(key)) return { ...state, page: undefined };
  const step = getSelectionStep(key);
  if (step !== 0) return { ...moveSelection(state, step, overview), page: { type: 'node', top: 0 } };
  return scrollCurrentPage(state, key, overview) ?? handleGeneralKey(state, key, overview);
}

/** The page shows no selected node, so the keys that act on one do nothing. */
function handleEventsPageKey(state: TopState, key: Key, overview: ClusterOverview): TopState {
  const name = getKeyName(key);
  if (name === 'escape' && state.filter !== '') return { ...state, filter: '' };
  if (name === 'enter') return openEventInLog(state, overview);
  if (isBackKey(key) || name === 'e') return { ...state, page: undefined, filter: '' };
  if (name === '?') return handleGeneralKey({ ...state, filter: '' }, key, overview);
  if (name === '/' || name === 'p') return handleGeneralKey(state, key, overview);
  const page = buildEventsPage(state, overview);
  const scrolledTop = scrollPage(page, state.size, page.viewport.top, key);
  if (scrolledTop === undefined) return state;
  const { top, selected } = moveEventSelection(page.viewport, key, scrolledTop);
  return { ...state, page: { type: 'events', top }, selectedEvent: selected?.subject };
}

/** Holds on to an outage that is in view. Any other row gives way to a new outage, which the user may be waiting for. */
function openEventsPage(state: TopState, overview: ClusterOverview): TopState {
  const opened: TopState = { ...state, page: { type: 'events', top: 0 }, selectedEvent: undefined };
  const subject = buildEventsPage(opened, overview).viewport.selected?.subject;
  return subject && 'outage' in subject ? { ...opened, selectedEvent: subject } : opened;
}

function openEventInLog(state: TopState, overview: ClusterOverview): TopState {
  const selectedEvent = buildEventsPage(state, overview).viewport.selected?.subject;
  const show = (text: string) => ({ ...state, selectedEvent, message: { text, isFailure: false } });
  // `system` is set only for an etcd cluster.
  if (overview.system) return show(`Run on a member's host: ${suggest('log inspect', ['/var/lib/etcd'])}`);
  if (!state.canOpenLogs) return show('A recording has no log entries.');
  if (selectedEvent === undefined) return show('No row in view has a log entry.');
  const logTarget = findLogTarget(selectedEvent);
  if (logTarget === undefined) return show('No election seen, so no entry to open.');
  return { ...state, selectedEvent, logTarget, exitReason: 'inspect' };
}

/** An election leads to the first entry of its term, and an ongoing outage to where the writes stopped. */
function findLogTarget(subject: EventSubject): TopState['logTarget'] {
  if ('outage' in subject && subject.outage.isOngoing) return 'end';
  const { index, term } = ('event' in subject ? subject.event : subject.outage.election) ?? {};
  if (index !== undefined) return { by: 'index', value: BigInt(index) };
  return term === undefined ? undefined : { by: 'term', value: BigInt(term) };
}

function handleGeneralKey(state: TopState, key: Key, overview: ClusterOverview): TopState {
  const step = getSelectionStep(key);
  if (step !== 0) return moveSelection(state, step, overview);
  switch (getKeyName(key)) {
    case 'g':
    case 'home':
      return moveSelection(state, Number.NEGATIVE_INFINITY, overview);
    case 'G':
    case 'end':
      return moveSelection(state, Number.POSITIVE_INFINITY, overview);
    case 'enter':
      return { ...state, page: { type: 'node', top: 0 } };
    case 'escape':
      return { ...state, filter: '' };
    case 'l':
    case 'i':
      return openOutputOrLog(state, key, overview);
    case 'a': {
      if (state.canOpenLogs) return { ...state, exitReason: 'inspect-all' };
      const text = `Copy the data directories to one host, and run: ${suggest('log inspect', ['DIR', 'DIR'])}`;
      return { ...state, message: { text, isFailure: false } };
    }
    case '/':
      return { ...state, isTypingFilter: true, filter: '' };
    case '!':
      return { ...state, page: { type: 'problems', top: 0 } };
    case 'e':
      return openEventsPage(state, overview);
    case 'c':
      return { ...state, page: { type: 'clients', top: 0 } };
    case 'd':
      return openBrowser(state, { type: 'keys', name: '' });
    case 'L':
      return openBrowser(state, { type: 'locks', name: '' });
    case '?':
      return { ...state, page: { type: 'help', top: 0 } };
    case 's': {
      const sort = getNextSortKey(state.sort);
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
      return { ...state, exitReason: 'quit' };
    default:
      return key.type === 'text' ? requestAction(state, key.character, overview) : state;
  }
}

/** Opens the node's process output (`l`) or Raft log (`i`). If that needs its host, shows the command to run there. */
function openOutputOrLog(state: TopState, key: Key, overview: ClusterOverview): TopState {
  const node = findSelectedNode(state, overview);
  const wantsOutput = getKeyName(key) === 'l';
  if (node === undefined) return state;
  if (state.isLocal && wantsOutput)
    return clampPageScroll({ ...state, page: { type: 'output', top: Number.POSITIVE_INFINITY }, filter: '' }, overview);
  if (state.canOpenLogs && !wantsOutput) return { ...state, exitReason: 'inspect' };
  const show = (text: string) => ({ ...state, message: { text, isFailure: false } });
  // `system` is set only for an etcd cluster.
  const program = overview.system === undefined ? 'raft' : 'etcd';
  const command = wantsOutput ? `journalctl -u ${program} -n 100` : suggest('log inspect', [`/var/lib/${program}`]);
  if (!wantsOutput || program === 'etcd') return show(`Run on the host of ${getNodeLabel(node)}: ${command}`);
  const pod = state.isInPod ? findPodName(node.advertisedUrl ?? node.url) : undefined;
  if (pod !== undefined) return show(`Run: kubectl logs ${pod} --tail 100`);
  return show(`Read the output of ${getNodeLabel(node)} in its service's or container's log.`);
}

/** Stores new output. If the output page was scrolled to its end, it stays at the end. */
function handleOutput(state: TopState, output: NodeOutput, overview: ClusterOverview): TopState {
  const oldPage = buildCurrentPage(state, overview);
  const nextState = { ...state, output };
  const newPage = buildCurrentPage(nextState, overview);
  if (oldPage === undefined || newPage === undefined || state.page?.type !== 'output') return nextState;
  const isAtEnd = state.page.top >= getPageScrollMax(oldPage, state.size);
  return isAtEnd ? { ...nextState, page: { ...state.page, top: getPageScrollMax(newPage, state.size) } } : nextState;
}

/** Asks the user to confirm the action bound to `character` for the selected node. */
function requestAction(state: TopState, character: string, overview: ClusterOverview): TopState {
  const refuse = (text: string): TopState => ({ ...state, message: { text, isFailure: false } });
  const action = ACTIONS_BY_KEY[character];
  const node = findSelectedNode(state, overview);
  if (action === undefined) return refuse(`Unknown key ${JSON.stringify(character)}. Press ? for help.`);
  if (!state.canChangeCluster) return refuse(`${character} does not work with --read-only, a recording or etcd.`);
  if (!canUseActionKey(state, character))
    return refuse(`${character} works only on a local cluster, not with --server.`);
  if (node === undefined) return refuse('No node is selected. Press Esc to clear the filter.');
  if (state.isPaused) return refuse('The screen is frozen and may be out of date. Press p first.');
  const nodeName = getNodeLabel(node);
  const request = { action, nodeName };
  const busy = state.runningActions.findLast((each) => each.nodeName === nodeName)?.action;
  // A node that is slow to start or stop can still be stopped or killed.
  if (busy && (busy === action || !isShutdown(request)))
    return refuse(`Wait for the ${busy} of ${nodeName} to finish.`);
  if (node.state === 'stopped' && action !== 'start')
    return refuse(`${nodeName} is down.${state.isLocal ? ' Press R to start it.' : ''}`);
  if (node.state === 'paused' && !isShutdown(request))
    return refuse(`${nodeName} is paused: ${suggest('cluster resume', [nodeName])}`);
  if (node.state === 'running' && action === 'start') return refuse(`${nodeName} is already running.`);
  if (node.id === overview.leader && action === 'transfer') return refuse(`${nodeName} is already the leader.`);
  return { ...state, pendingAction: request };
}

function getSelectionStep(key: Key): -1 | 0 | 1 {
  const name = getKeyName(key);
  if (name === 'j' || name === 'down') return 1;
  return name === 'k' || name === 'up' ? -1 : 0;
}

function moveSelection(state: TopState, rowDelta: number, overview: ClusterOverview): TopState {
  const nodes = filterAndSortNodes(overview, state);
  const currentRow = nodes.findIndex(({ url }) => url === findSelectedNode(state, overview)?.url);
  const targetRow = Math.max(0, Math.min(currentRow + rowDelta, nodes.length - 1));
  return { ...state, selectedUrl: nodes[targetRow]?.url };
}

/** Scrolls the open page. Returns undefined if the key does not scroll. */
function scrollCurrentPage(state: TopState, key: Key, overview: ClusterOverview): TopState | undefined {
  const page = buildCurrentPage(state, overview);
  if (page === undefined || state.page === undefined) return undefined;
  const top = scrollPage(page, state.size, state.page.top, key);
  return top === undefined ? undefined : { ...state, page: { ...state.page, top } };
}

/** Limits the scroll position, so that no blank space is left below the page. */
function clampPageScroll(state: TopState, overview: ClusterOverview): TopState {
  const page = buildCurrentPage(state, overview);
  if (page === undefined || state.page === undefined) return state;
  return { ...state, page: { ...state.page, top: Math.min(state.page.top, getPageScrollMax(page, state.size)) } };
}
