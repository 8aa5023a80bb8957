import { RaftError } from '../lib/errors.ts';
import { RESPONSE_BYTES_MAX } from '../lib/limits.ts';
import type { HttpAgents } from '../net/http/agents.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { PATHS } from '../net/http/paths.ts';
import type { Turnout } from './deadline.ts';
import { httpCall } from './http-call.ts';
import { OtherClusterError } from './other-cluster-error.ts';
import { newestConfiguration, newestLeader } from './protocol/leadership.ts';
import type { NodeStatus } from './protocol/schema.ts';
import { allDown, noNode, notReached } from './response-outcome.ts';

/** The response of one server to a status request. */
export type ServerReport =
  | { readonly server: string; readonly type: 'status'; readonly status: NodeStatus }
  /** It responded, but not with a status: a starting node, or another program. */
  | { readonly server: string; readonly type: 'no-status'; readonly error: RaftError }
  | {
      readonly server: string;
      readonly type: 'silent';
      /** No process listens there. If false, the server may only be slow. */
      readonly isRefused: boolean;
      readonly error: RaftError;
    };

/** Asks one server, with its own timeout. Never rejects. */
export type AskServer = (server: string) => Promise<ServerReport>;

/**
 * Asks all servers at once. Resolves early if a majority has answered and one of them leads, so that a server that
 * hangs does not delay the others.
 */
export function survey(servers: readonly string[], ask: AskServer): Promise<readonly ServerReport[]> {
  return new Promise((resolve) => {
    const reports: ServerReport[] = [];
    for (const server of servers) {
      void ask(server).then((report) => {
        reports.push(report);
        const isEnough = answeredCount(reports) * 2 > servers.length && leaderAmong(reports) !== undefined;
        if (isEnough || reports.length === servers.length) resolve([...reports]);
      });
    }
  });
}

/**
 * Throws if waiting would not help: no process listens at any address, or most belong to another cluster. `isFirst`: until
 * now, the client did not know which cluster is meant.
 */
export function throwIfHopeless(
  reports: readonly ServerReport[],
  { asked, isFirst }: { readonly asked: number; readonly isFirst: boolean },
): void {
  const down = allDownIn(reports, asked);
  if (down !== undefined) throw down;
  const others = reports.filter(isOfOtherCluster);
  const [other] = others;
  if (other === undefined) return;
  if (others.length * 2 > reports.length) throw other.error;
  if (isFirst) assertOneCluster(reports);
}

/** The error if no process listens at any address. */
function allDownIn(reports: readonly ServerReport[], asked: number): RaftError | undefined {
  const [first] = reports;
  const isDown = reports.every((report) => report.type === 'silent' && report.isRefused);
  return first?.type === 'silent' && isDown ? allDown(asked, first.error) : undefined;
}

/** Why no server accepts this client. It is final if most refuse it: the others may accept it later. */
export function refusalAmong(
  reports: readonly ServerReport[],
): { readonly error: RaftError; readonly isFinal: boolean } | undefined {
  if (reports.some(({ type }) => type === 'status')) return undefined;
  const down = allDownIn(reports, reports.length);
  if (down !== undefined) return { error: down, isFinal: true };
  const errors = reports.flatMap((report) => (report.type === 'no-status' ? report.error : []));
  const refusals = errors.filter(({ code }) => code === 'not-permitted' || code === 'configuration');
  const [error] = refusals;
  return error && { error, isFinal: refusals.length * 2 > reports.length };
}

/** Returns the reports. Throws if waiting for others would not help, because most servers refuse this client. */
export function assertAdmitted(reports: readonly ServerReport[]): readonly ServerReport[] {
  const refusal = refusalAmong(reports);
  if (refusal?.isFinal === true) throw refusal.error;
  return reports;
}

/** Throws if the servers that a user has named belong to different clusters. */
export function assertOneCluster(reports: readonly ServerReport[]): void {
  const other = reports.find(isOfOtherCluster);
  const own = reports.find(({ type }) => type === 'status');
  if (own !== undefined && other !== undefined) throw mixedClusters(own.server, other.server);
}

function isOfOtherCluster(report: ServerReport): report is Extract<ServerReport, { type: 'no-status' }> {
  return report.type === 'no-status' && report.error instanceof OtherClusterError;
}

function mixedClusters(first: string, second: string): RaftError {
  return new RaftError(
    'configuration',
    `${first} and ${second} belong to different clusters. Nothing was changed.`,
    { suggestions: ['Name nodes of one cluster.'] },
  );
}

function answeredCount(reports: readonly ServerReport[]): number {
  return reports.filter((report) => report.type !== 'silent').length;
}

/**
 * How many nodes were asked, and how many answered. A node may have several addresses, such as `localhost` and
 * `127.0.0.1`. If it answers, it is identified by its id and counts once. If it does not, it may be in both `servers`
 * and `members`, so the longer list determines the number of nodes.
 */
export function turnoutOf(
  reports: readonly ServerReport[],
  { servers, members }: { readonly servers: readonly string[]; readonly members: readonly string[] },
): Turnout {
  const refused = reports.flatMap((report) => (isRefusal(report) ? report.error : []))[0];
  const answers = reports.filter((report) => report.type !== 'silent' && !isRefusal(report));
  const given = answers.filter(({ server }) => servers.includes(server));
  const repeated = given.length - nodesIn(given).size;
  const asked = Math.max(servers.length - repeated, members.length);
  const learners =
    newestConfiguration(statusesIn(reports))?.members.filter(({ part }) => part === 'learner').length ?? 0;
  const answered = Math.min(nodesIn(answers).size, asked);
  const turnout = { answered, asked, ...(learners === 0 ? {} : { learners }) };
  return refused === undefined ? turnout : { ...turnout, refused };
}

/** Whether a server and this client do not accept each other. */
function isRefusal(report: ServerReport): report is Extract<ServerReport, { type: 'no-status' }> {
  return report.type === 'no-status' && report.error.code === 'not-permitted';
}

/** The nodes that answered: their ids, or their addresses if they sent no status. */
function nodesIn(answers: readonly ServerReport[]): ReadonlySet<string> {
  return new Set(answers.map((report) => (report.type === 'status' ? report.status.id : report.server)));
}

/** The server that leads in the highest term that a server reported. */
export function leaderAmong(reports: readonly ServerReport[]): ServerReport | undefined {
  const statuses = statusesIn(reports);
  const leader = newestLeader(statuses);
  if (leader === undefined || statuses.some(({ term }) => term > leader.term)) return undefined;
  return reports.find((report) => report.type === 'status' && report.status === leader);
}

/** The address that other nodes have of the leader. */
export function leaderUrlIn(reports: readonly ServerReport[]): string | undefined {
  return statusesIn(reports).flatMap(({ leaderUrl }) => leaderUrl ?? [])[0];
}

/** The server for commands and linearizable reads; undefined if no server knows a leader. */
export function serverForWrites(reports: readonly ServerReport[]): string | undefined {
  const leader = leaderAmong(reports);
  if (leader !== undefined) return leader.server;
  const forwarding = reports.find((report) => report.type === 'status' && report.status.leaderId !== null);
  // A request to a server without a status at least returns its error.
  return (forwarding ?? reports.find((report) => report.type === 'no-status'))?.server;
}

/** The highest applied index that a server reported, or 0. A new session needs it. */
export function lastAppliedAmong(reports: readonly ServerReport[]): number {
  return Math.max(0, ...statusesIn(reports).map(({ lastApplied }) => lastApplied));
}

/** The first server with a status, in the order that the user gave. */
export function serverForStaleReads(
  servers: readonly string[],
  reports: readonly ServerReport[],
): string | undefined {
  return servers.find((server) =>
    reports.some((report) => report.server === server && report.type === 'status'),
  );
}

/** The addresses of the members, by the newest configuration; undefined without any. */
export function membersIn(reports: readonly ServerReport[]): readonly string[] | undefined {
  return newestConfiguration(statusesIn(reports))?.members.flatMap(({ url }) => url ?? []);
}

function statusesIn(reports: readonly ServerReport[]): readonly NodeStatus[] {
  return reports.flatMap((report) => (report.type === 'status' ? report.status : []));
}

/** Asks a server for its status. Never rejects. */
export async function askStatus(
  agents: HttpAgents,
  server: string,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
): Promise<ServerReport> {
  const exchange = await httpCall(agents, server, {
    method: 'GET',
    path: PATHS.status,
    headers: {},
    timeoutMs,
    responseBytesMax: RESPONSE_BYTES_MAX,
    ...(signal === undefined ? {} : { signal }),
  });
  if (exchange.type === 'failed') {
    const error = notReached(server, exchange);
    if (error.code !== 'unreachable') return { server, type: 'no-status', error };
    const isRefused = !exchange.sent && exchange.cause === 'connection';
    return { server, type: 'silent', isRefused, error };
  }
  const status = exchange.status === 200 ? nodeStatusIn(tryParseJsonBytes(exchange.body)) : undefined;
  if (status !== undefined) return { server, type: 'status', status };
  return {
    server,
    type: 'no-status',
    error: parseErrorBody(exchange.body) ?? noNode(server, exchange.status),
  };
}

/** The status in a JSON value; undefined if another program answered. */
export function nodeStatusIn(value: unknown): NodeStatus | undefined {
  return isNodeStatus(value) ? value : undefined;
}

/** Checks only a few fields, which no other program has together. */
function isNodeStatus(value: unknown): value is NodeStatus {
  return (
    typeof getField(value, 'id') === 'string' &&
    Number.isSafeInteger(getField(value, 'term')) &&
    Array.isArray(getField(value, 'members')) &&
    typeof getField(getField(value, 'configuration'), 'phase') === 'string'
  );
}

/** The nodes whose release does not know a level, after the leader has refused a command of that level. */
export function namesBelow(level: number, reports: readonly ServerReport[]): readonly string[] {
  const statuses = reports.flatMap((report) => (report.type === 'status' ? report.status : []));
  const names = new Set(statuses.filter(({ levelMax = 0 }) => levelMax < level).map(({ name }) => name));
  return names.size === 0 ? ['the leader'] : [...names];
}
