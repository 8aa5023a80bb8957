import type { ClusterOverview } from '../../../operate/health/overview.ts';
import type { TopNodeActions } from '../../../operate/local/node-actions.ts';
import type { OutageLog } from '../../../operate/recording/outage-log.ts';
import { TOUCH_LEVEL } from '../../../raft/model/level.ts';
import type { EntryTarget } from '../inspector/inspector-state.ts';
import type { Key } from '../screen/keys.ts';
import type { TerminalSize } from '../screen/line.ts';
import type { BROWSER_SORTS, BrowserLevel, BrowserQuery, BrowserResult } from './browser-state.ts';
import type { EventSubject } from './event-selection.ts';

export type SortKey = 'name' | 'delay' | 'disk' | 'rtt' | 'event loop' | 'cpu' | 'memory';

type StatusMessage = { readonly text: string; readonly isFailure: boolean };

export interface NodeActionRequest {
  readonly action: keyof TopNodeActions;
  readonly nodeName: string;
}

export const ACTIONS_BY_KEY: Record<string, keyof TopNodeActions> = { S: 'stop', R: 'start', K: 'kill', T: 'transfer' };

/** A transfer is a request to the leader. The other actions need the node's process on this host. */
export function canUseActionKey({ canChangeCluster, isLocal }: TopState, key: string): boolean {
  return canChangeCluster && (isLocal || ACTIONS_BY_KEY[key] === 'transfer');
}

export function isShutdown({ action }: NodeActionRequest): boolean {
  return action === 'stop' || action === 'kill';
}

/** The last lines of a node's process output. */
export interface NodeOutput {
  readonly nodeName: string;
  readonly lines: readonly string[];
}

/** Everything that the screen of `raft top` depends on, except the cluster itself. */
export interface TopState {
  readonly size: TerminalSize;
  /** Whether the user can transfer leadership and, in a local cluster, stop, start and kill nodes. */
  readonly canChangeCluster: boolean;
  /** Whether the files of the nodes are on this host. */
  readonly isLocal: boolean;
  /** Whether `raft top` itself runs in Kubernetes. */
  readonly isInPod?: boolean;
  /** False for etcd and for a recording. */
  readonly canOpenLogs: boolean;
  /** The address of the selected node. If it is undefined or no longer listed, the first node is selected. */
  readonly selectedUrl: string | undefined;
  readonly sort: SortKey;
  /** Whether the user has frozen the screen. Sampling continues. */
  readonly isPaused: boolean;
  /** Zoom steps of the timeline: 0 just fits the whole history, positive values zoom out, negative ones in. */
  readonly zoom: number;
  /** The page that is shown instead of the cluster view, if any. `top` is its first visible line. */
  readonly page:
    | {
        readonly type: 'help' | 'problems' | 'clients' | 'events' | 'node' | 'output' | 'browser';
        readonly top: number;
      }
    | undefined;
  /** What the user has selected on the events page. Until then, the selection follows the latest events. */
  readonly selectedEvent?: EventSubject | undefined;
  /** Where `inspect` opens the log. Without it, the selected node's log opens. */
  readonly logTarget?: EntryTarget | 'end' | undefined;
  /** The condition by which that log is filtered. */
  readonly logFilter?: string | undefined;
  /** Set while the store or its locks are on the screen. */
  readonly browser?: BrowserLevel | undefined;
  readonly browserSort: (typeof BROWSER_SORTS)[number];
  readonly output: NodeOutput | undefined;
  /** The history for the events page. Without it, the page has only what the current overview reports. */
  readonly outageLog?: OutageLog;
  /** Only nodes, events and output lines that contain this text are shown. Empty means no filter. */
  readonly filter: string;
  readonly isTypingFilter: boolean;
  /** The action that the user has yet to confirm. */
  readonly pendingAction: NodeActionRequest | undefined;
  readonly runningActions: readonly NodeActionRequest[];
  /** When each node was last stopped or killed from this view, by name. The overview shows that a poll later. */
  readonly stoppedAtMs: Readonly<Record<string, number>>;
  /** A status message, shown until the next key press. Unless it reports a failure, it also expires. */
  readonly message: StatusMessage | undefined;
  /** Set when the view closes. `inspect` and `inspect-all` open the inspector, and reopen this view afterwards. */
  readonly exitReason: 'quit' | 'interrupted' | 'inspect' | 'inspect-all' | undefined;
}

export type TopEvent =
  | { readonly type: 'key'; readonly key: Key }
  | { readonly type: 'resized'; readonly size: TerminalSize }
  | { readonly type: 'output'; readonly output: NodeOutput }
  | { readonly type: 'store-read'; readonly result: BrowserResult }
  | { readonly type: 'message-expired'; readonly message: TopState['message'] }
  | {
      readonly type: 'action-finished';
      readonly atMs: number;
      readonly request: NodeActionRequest;
      readonly result: StatusMessage;
    };

type Capabilities = Pick<TopState, 'canChangeCluster'> & Partial<Pick<TopState, 'isLocal' | 'canOpenLogs'>>;

export function createTopState(
  size: TerminalSize,
  { canChangeCluster, isLocal = canChangeCluster, canOpenLogs = isLocal }: Capabilities,
): TopState {
  return {
    size,
    canChangeCluster,
    isLocal,
    canOpenLogs,
    selectedUrl: undefined,
    sort: 'name',
    browserSort: 'size',
    isPaused: false,
    zoom: 0,
    page: undefined,
    output: undefined,
    filter: '',
    isTypingFilter: false,
    pendingAction: undefined,
    runningActions: [],
    stoppedAtMs: {},
    message: undefined,
    exitReason: undefined,
  };
}

/** Returns a sentence if this cluster has nothing to browse. Only a request can tell the other reasons. */
export function explainNoStore(state: TopState, { system, store, upgrade }: ClusterOverview): string | undefined {
  if (system) return 'This page cannot read the keys or locks of etcd. Use etcdctl.';
  if (!state.canOpenLogs) return 'A recording does not include the keys or locks of the store.';
  const isTooOld = store?.machine === 'kv' && (upgrade.level ?? TOUCH_LEVEL) < TOUCH_LEVEL;
  if (!isTooOld || state.browser?.query.type !== 'keys') return undefined;
  return `This page needs feature level ${TOUCH_LEVEL}, and the cluster is at level ${upgrade.level}. Upgrade all nodes, and run: raft upgrade finish`;
}

/** Returns what the screen is waiting for. Locks are read for as long as they are shown, and all else once. */
export function findOpenQuery(state: TopState, overview: ClusterOverview): BrowserQuery | undefined {
  if (state.browser === undefined || state.logTarget !== undefined || explainNoStore(state, overview)) return undefined;
  const { query, result } = state.browser;
  return result === undefined || result.usage?.isComplete === false || query.type === 'locks' ? query : undefined;
}
