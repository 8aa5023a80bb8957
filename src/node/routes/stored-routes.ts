// The routes through which log tools read a member's disk. Any node answers: it relays to the member if necessary.

import { RaftError } from '../../lib/errors.ts';
import { LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import { encodeFrames } from '../../logfmt/frame.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import { createGetRoute, type Route, type RouteRequest, type RouteResponse } from '../../net/http/route.ts';
import { logIndex } from '../../raft/model/brands.ts';
import type { StoredLogService } from '../../raft/service.ts';
import type { AuditLog } from './audit-log.ts';
import { LOG_PAGE_COST } from './backup-routes.ts';

type Answer = Pick<RouteResponse, 'body' | 'headers'>;
type ReadStored = (node: StoredRoutesOptions, query: URLSearchParams) => Promise<Answer>;

/** A relay holds a part twice while it joins the chunks. */
const SNAPSHOT_PART_COST = { kind: 'read', reservedBytes: 2 * LOG_PAGE_BYTES_MAX } as const;

export interface StoredRoutesOptions {
  readonly id: string;
  readonly incarnation: string;
  getService(): StoredLogService;
  /** Sends a GET request to another member. Throws if `id` names none. */
  relay(id: string, path: string, signal: AbortSignal): Promise<Answer>;
}

export function createStoredRoutes(
  options: StoredRoutesOptions | undefined,
  audit: AuditLog,
  requireSameCluster: (request: RouteRequest) => void,
): readonly Route[] {
  const createRoute = (path: string, cost: Route['cost'], read: ReadStored) =>
    createGetRoute(path, 'read', cost, async (request) => {
      requireSameCluster(request);
      if (options === undefined) throw new RaftError('unsupported', 'This node does not serve its files.');
      const { query, sender, signal } = request;
      const id = query.get('member') ?? options.id;
      if (id !== options.id && sender.isForwarded)
        throw new RaftError('unreachable', `Node ${options.id} answers at the address of node ${id}.`);
      const fetch = () => (id === options.id ? read(options, query) : options.relay(id, `${path}?${query}`, signal));
      const startsSnapshot = path === PATHS.storedSnapshot && Number(query.get('offset')) === 0;
      const answer = await (startsSnapshot ? audit.record(sender, () => 'download a stored snapshot', fetch) : fetch());
      return { status: 200, contentType: 'application/octet-stream', ...answer };
    });
  return [
    createRoute(PATHS.storedLog, LOG_PAGE_COST, async ({ id, incarnation, getService }, query) => {
      const [to, bytes] = ['to', 'bytes'].map((name) => (query.has(name) ? parseInteger(query, name) : undefined));
      const { view, entries } = await getService().readPage(logIndex(parseInteger(query, 'from', '1')), { to, bytes });
      const headers = { [HEADERS.logView]: JSON.stringify({ id, incarnation, ...view }) };
      return { body: encodeFrames(entries), headers };
    }),
    createRoute(PATHS.storedSnapshot, SNAPSHOT_PART_COST, async ({ getService }, query) => ({
      body: await getService().readSnapshot(logIndex(parseInteger(query, 'index')), parseInteger(query, 'offset', '0')),
    })),
  ];
}

function parseInteger(query: URLSearchParams, name: string, defaultText = ''): number {
  const text = query.get(name) ?? defaultText;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new RaftError('bad-request', `"${name}" must be a whole number, not "${text}".`);
}
