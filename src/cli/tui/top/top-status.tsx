// Renders the status bar of `raft top`, and the dialog that confirms an action.

import type { ReactNode } from 'react';
import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { getNodeLabel, isVoter } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { Dialog } from '../screen/components.tsx';
import { renderKeys } from '../screen/keys.ts';
import { type Line, line, PANEL_FRAME, span, toPlainText, truncateLine, wrapToLines } from '../screen/line.ts';
import { ACTIONS_BY_KEY, canUseActionKey, isShutdown, type NodeActionRequest, type TopState } from './top-state.ts';

const ACTION_TEXTS = {
  stop: { verb: 'Stop', running: 'Stopping', effect: 'The node shuts down cleanly and keeps its data.' },
  start: { verb: 'Start', running: 'Starting', effect: 'The node starts with its existing data.' },
  kill: { verb: 'Kill', running: 'Killing', effect: 'The node gets SIGKILL, as in a crash.' },
  transfer: {
    verb: 'Transfer leadership to',
    running: 'Transferring leadership to',
    effect: 'Writes pause during the transfer.',
  },
} as const;

export function Confirmation({ state, overview }: { state: TopState; overview: ClusterOverview }): ReactNode {
  const { pendingAction, size } = state;
  if (pendingAction === undefined) return null;
  const warning = findQuorumWarning(pendingAction, state, overview);
  const { verb, effect } = ACTION_TEXTS[pendingAction.action];
  const keys = renderKeys([
    ['y', pendingAction.action],
    ['n', 'cancel'],
  ]);
  const text = [line(effect), ...(warning ? wrapToLines(warning, size.columns - PANEL_FRAME.columns, 'fatal') : [])];
  return <Dialog title={line(`${verb} ${pendingAction.nodeName}?`, 'bold')}>{[[], ...text, [], keys]}</Dialog>;
}

/** Returns a warning if the action may cost the quorum. Voters that are being stopped already count as down. */
function findQuorumWarning(request: NodeActionRequest, state: TopState, overview: ClusterOverview): string | undefined {
  const voters = overview.nodes.filter(isVoter);
  const up = voters.filter((node) => node.state === 'running').map(getNodeLabel);
  if (!isShutdown(request) || !up.includes(request.nodeName) || !(overview.canWrite || overview.canElect)) return;
  const stopping = [request, ...state.runningActions].filter(isShutdown).map(({ nodeName }) => nodeName);
  const stopped = voters.filter((node) => (node.answeredAtMs ?? 0) < (state.stoppedAtMs[getNodeLabel(node)] ?? 0));
  const left = up.filter((name) => ![...stopping, ...stopped.map(getNodeLabel)].includes(name)).length;
  if (up.length - left <= overview.toleratedFailures) return;
  // A joint configuration has two majorities, so the number of voters does not settle it.
  const isCertain = 2 * left <= voters.length && overview.configuration?.phase !== 'joint';
  return `Writes ${isCertain ? 'will' : 'may'} stop: this leaves ${left} of ${voters.length} voters.`;
}

/** Renders as many keys as fit in `columns`. */
export function renderKeyBar(state: TopState, columns: number): Line {
  const keys = [
    ...Object.entries({ '?': 'help', q: 'quit', Enter: 'node', e: 'events', d: 'data', L: 'locks' }),
    ...Object.entries({ i: 'log', a: 'all logs' }),
    ...Object.entries(ACTIONS_BY_KEY).filter(([key]) => canUseActionKey(state, key)),
    ...Object.entries({ c: 'clients', l: 'output', '/': 'filter', s: 'sort', '+ -': 'zoom', p: 'freeze' }),
  ];
  return renderKeys(keys, columns);
}

/** Renders what replaces the key hints in the status line, if anything: a prompt, a message or the active modes. */
export function renderNotice(state: TopState, atMs: number): Line | undefined {
  const { runningActions, message, isPaused, filter, isTypingFilter } = state;
  if (isTypingFilter)
    return [span('/', 'bold'), span(`${filter}_`), span('   Enter applies the filter, Esc clears it', 'dim')];
  if (message !== undefined) return line(message.text, message.isFailure ? 'fatal' : 'key');
  const progress = runningActions.map(({ action, nodeName }) => `${ACTION_TEXTS[action].running} ${nodeName}...`);
  const frozenText = isPaused ? `Frozen at ${formatRecentTime(atMs, atMs)}: p resumes` : '';
  const text = [describeFilter(state), ...progress, frozenText].filter((part) => part !== '').join('   ');
  return text === '' ? undefined : line(text, 'key');
}

/** Shortens a long filter, so that the way to clear it fits. On the other pages, Esc goes back and keeps the filter. */
function describeFilter({ filter, page, size }: TopState): string {
  const doesEscapeClear = page === undefined || ['events', 'output', 'browser'].includes(page.type);
  if (filter === '' || !doesEscapeClear) return '';
  const hint = ': Esc clears it';
  return toPlainText(truncateLine(line(`Filter ${JSON.stringify(filter)}`), size.columns - hint.length - 1)) + hint;
}
