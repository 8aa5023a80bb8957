// A cluster that was recreated or rolled back can keep its ID. Only its log shows that a watch's index is meaningless.

import { encodeUtf8 } from '../lib/bytes.ts';
import { RaftError } from '../lib/errors.ts';
import { WATCH_IDLE_TIMEOUT_MS, WATCH_STALE_MS } from '../lib/limits.ts';
import { suggest } from '../lib/text/suggestion.ts';
import type { HttpAgents } from '../net/http/agents.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { PATHS } from '../net/http/paths.ts';
import type { NodeStatus } from './protocol/schema.ts';
import { fetchServerReport, parseNodeStatus } from './survey.ts';
import { openStream } from './transport/http-stream.ts';

interface RollbackCheck {
  readonly agents: HttpAgents;
  readonly server: string;
  readonly signal: AbortSignal;
  /** An index that the watch has seen, and that was therefore committed. */
  readonly seenIndex: number;
}

export class RollbackError extends RaftError {
  /** Unlike the class, another copy of this package recognizes this. */
  readonly isRollback = true;

  constructor({ server, seenIndex }: RollbackCheck) {
    super(
      'configuration',
      `The cluster at ${server} was recreated or rolled back: this watch has seen index ${seenIndex}, but the log now ends before it.`,
      { suggestions: [`Start a new watch, then read the current values: ${suggest('kv list')}`] },
    );
  }
}

/** Whether the leader's log ends before the seen index; false if unknown. It is no proof: the leader may be deposed. */
export async function isLeaderBehind(check: RollbackCheck, leaderId: string): Promise<boolean> {
  const report = await fetchServerReport(check.agents, check.server, WATCH_STALE_MS, check.signal);
  if (report.type !== 'status' || report.status.lastIndex >= check.seenIndex) return false;
  const { status } = report;
  const leader = status.id === leaderId ? status : await fetchPeerStatus(check, leaderId).catch(() => undefined);
  return (
    leader?.id === leaderId &&
    leader.clusterId === status.clusterId &&
    leader.role === 'leader' &&
    leader.lastIndex < check.seenIndex
  );
}

/**
 * Whether a new read index is below the seen index; false if unknown. Clients cannot fetch a read index, but a watch
 * without `from` starts after one, and needs only the role `read`.
 */
export async function isRolledBack(check: RollbackCheck, keyOrPrefixParams: URLSearchParams): Promise<boolean> {
  const path = `${PATHS.watch}?${keyOrPrefixParams}&relay=true&together=true`;
  const line = await fetchFirstLine(check, path).catch(() => undefined);
  const [type, index, leaderId] = ['type', 'index', 'leaderId'].map((name) => getField(line, name));
  if (typeof index !== 'number' || index >= check.seenIndex) return false;
  if (type === 'put' || type === 'delete') return true;
  // A leader's heartbeat is below its read index until it has applied that. The end of its log never is.
  return typeof leaderId === 'string' && (await isLeaderBehind(check, leaderId));
}

async function fetchPeerStatus(check: RollbackCheck, id: string): Promise<NodeStatus | undefined> {
  const response = await openPath(check, `${PATHS.peer}?${new URLSearchParams({ id })}`, WATCH_STALE_MS);
  return parseNodeStatus(getField(getField(tryParseJsonBytes(await response.readBody()), 'report'), 'status'));
}

async function fetchFirstLine(check: RollbackCheck, path: string): Promise<unknown> {
  const response = await openPath(check, path, WATCH_IDLE_TIMEOUT_MS);
  // Leaving the loop closes the stream.
  for await (const text of response.readLines()) return tryParseJsonBytes(encodeUtf8(text));
  return undefined;
}

function openPath({ agents, server, signal }: RollbackCheck, path: string, timeoutMs: number) {
  return openStream(agents, { server, path, signal, headersTimeoutMs: timeoutMs, idleTimeoutMs: timeoutMs });
}
