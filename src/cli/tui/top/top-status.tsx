// Renders the status bar of `raft top`, and the dialog that confirms an action.

import type { ReactNode } from 'react';
import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { Dialog } from '../screen/components.tsx';
import { type KeyHelp, renderKeys } from '../screen/keys.ts';
import { type Line, line, span } from '../screen/line.ts';
import type { TopState } from './top-state.ts';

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

export function Confirmation({ state: { pendingAction } }: { readonly state: TopState }): ReactNode {
  if (pendingAction?.phase !== 'asked') return null;
  const { verb, effect } = ACTION_TEXTS[pendingAction.action];
  const keys = renderKeys([
    ['y', pendingAction.action],
    ['n', 'cancel'],
  ]);
  return <Dialog title={line(`${verb} ${pendingAction.nodeName}?`, 'bold')}>{[[], line(effect), [], keys]}</Dialog>;
}

/** Renders as many keys as fit in `columns`. */
export function renderKeyBar({ canChangeCluster }: TopState, columns: number): Line {
  const actions: readonly KeyHelp[] = [
    ['S', 'stop'],
    ['R', 'start'],
    ['K', 'kill'],
    ['T', 'transfer'],
  ];
  const keys: KeyHelp[] = [
    ['?', 'help'],
    ['q', 'quit'],
    ['Enter', 'details'],
    ['l', 'output'],
    ['i', 'log'],
  ];
  keys.push(...(canChangeCluster ? actions : []), ['/', 'filter'], ['s', 'sort'], ['+ -', 'zoom'], ['p', 'freeze']);
  return renderKeys(keys, columns);
}

/** Renders what replaces the key hints in the status line, if anything: a prompt, a message or the active modes. */
export function renderNotice(state: TopState, atMs: number): Line | undefined {
  const { pendingAction, message, isPaused, filter, isTypingFilter } = state;
  if (isTypingFilter)
    return [span('/', 'bold'), span(`${filter}_`), span('   Enter applies the filter, Esc clears it', 'dim')];
  if (pendingAction?.phase === 'running')
    return line(`${ACTION_TEXTS[pendingAction.action].running} ${pendingAction.nodeName}...`, 'note');
  if (message !== undefined) return line(message.text, message.isFailure ? 'fatal' : 'note');
  const frozenText = isPaused ? `Frozen at ${formatRecentTime(atMs, atMs)}: p resumes` : '';
  const filterText = filter === '' ? '' : `Filter ${JSON.stringify(filter)}: Esc clears it`;
  const text = [frozenText, filterText].filter((part) => part !== '').join('   ');
  return text === '' ? undefined : line(text, 'note');
}
