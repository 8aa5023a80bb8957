import type { TopActions } from '../../../operate/monitor/top-actions.ts';
import type { Key } from '../screen/keys.ts';
import type { Size } from '../screen/size.ts';
import type { SortKey } from './node-order.ts';

/** An action on a node, by its name. */
export interface ActionRequest {
  readonly action: keyof TopActions;
  readonly node: string;
}

export interface NodeOutput {
  readonly node: string;
  readonly lines: readonly string[];
}

/** Everything that the screen depends on, except the cluster. */
export interface TopState {
  readonly size: Size;
  /** Whether there are actions. */
  readonly mayAct: boolean;
  /** Whether the files of the nodes are on this machine. */
  readonly isLocal: boolean;
  /** The address of the selected node; the first of the table if that is undefined or gone. */
  readonly selected: string | undefined;
  readonly sort: SortKey;
  readonly isPaused: boolean;
  /** How much longer the columns of the lanes are than they need to be, in steps. */
  readonly zoom: number;
  /** What covers the cluster, from its line `top` on. */
  readonly page: { readonly type: 'help' | 'problems' | 'node' | 'output'; readonly top: number } | undefined;
  /** What was last read of the output of a node, by its name. */
  readonly output: NodeOutput | undefined;
  /** Only nodes, events and output with this text are shown. Empty: all. */
  readonly filter: string;
  readonly isTyping: boolean;
  /** An action that waits to be confirmed, or for its result. */
  readonly request: (ActionRequest & { readonly phase: 'asked' | 'running' }) | undefined;
  /** The result of the last action, until the next key. Unless it failed, it also goes after some seconds. */
  readonly message: { readonly text: string; readonly isFailure: boolean } | undefined;
  /** How it ended: by `q`, by Ctrl-C, or by `i`, until the inspector has ended. */
  readonly end: 'quit' | 'interrupted' | 'inspect' | undefined;
}

/** Everything that can happen to the screen. */
export type TopEvent =
  | { readonly type: 'key'; readonly key: Key }
  | { readonly type: 'resized'; readonly size: Size }
  | { readonly type: 'output'; readonly output: NodeOutput }
  /** This message has been on the screen for long enough. */
  | { readonly type: 'read'; readonly message: TopState['message'] }
  /** The running action has ended. */
  | { readonly type: 'acted'; readonly text: string; readonly isFailure: boolean };

export function initialTopState(
  size: Size,
  { mayAct, isLocal = mayAct }: Pick<TopState, 'mayAct'> & Partial<Pick<TopState, 'isLocal'>>,
): TopState {
  return {
    size,
    mayAct,
    isLocal,
    selected: undefined,
    sort: 'name',
    isPaused: false,
    zoom: 0,
    page: undefined,
    output: undefined,
    filter: '',
    isTyping: false,
    request: undefined,
    message: undefined,
    end: undefined,
  };
}
