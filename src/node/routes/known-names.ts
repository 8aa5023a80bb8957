// Refuses the parameters and fields that the OpenAPI description does not list. Ignoring a misspelt `dryRun`, or another
// store's `ttl`, would do what the sender did not ask for.

import { RaftError } from '../../lib/errors.ts';
import { isRecord } from '../../lib/json.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import { PATHS } from '../../net/http/paths.ts';
import type { AnyRoute, RouteRequest } from '../../net/http/route.ts';
import { OPERATIONS, type Operation } from './openapi/operations.ts';
import type { Schema } from './openapi/schema-builders.ts';

type Request = Pick<RouteRequest, 'sender' | 'query'> & Partial<Pick<RouteRequest, 'body' | 'rest'>>;

const WRITE_ADVICE = [
  `For a condition, send If-Match: "INDEX" or If-None-Match: *, or a transaction to ${PATHS.command}.`,
  `For an expiry, or to change several keys, send a transaction to ${PATHS.command}.`,
];

/** Routes that need no role stay as they are: they change nothing, and a failing health check takes a node out of service. */
export function refuseUnknownNames(route: AnyRoute): AnyRoute {
  if (route.role === null || route.role === 'peer') return route;
  const { method, path } = route;
  const isItemRoute = path === PATHS.items;
  const operation = OPERATIONS[`${method} ${path}${isItemRoute ? '{key}' : ''}`];
  if (operation === undefined) throw new Error(`${method} ${path} is not described`);
  const listing = OPERATIONS[`${method} ${path.slice(0, -1)}`] ?? operation;
  const advice = isItemRoute && method !== 'GET' ? WRITE_ADVICE : [];
  const check = <R extends Request>(request: R): R => {
    // A node of a later release may forward a field that this one does not know yet.
    if (!request.sender.isForwarded) checkRequest(request.rest === '' ? listing : operation, request, advice);
    return request;
  };
  return 'handleStream' in route
    ? { ...route, handleStream: (request) => route.handleStream(check(request)) }
    : { ...route, handle: (request: RouteRequest) => route.handle(check(request)) };
}

function checkRequest(operation: Operation, { query, body }: Request, advice: readonly string[]): void {
  if (query.size > 0) checkParameters(operation, query, advice);
  // The state machine checks a body that is text or bytes.
  if (body === undefined || body.length === 0 || operation.body?.['text/plain']) return;
  if (operation.body?.['application/octet-stream']) return;
  const [json, schema] = [tryParseJsonBytes(body), operation.body?.['application/json']?.schema];
  if (schema === undefined && !isRecord(json)) throw createRefusal('This request takes no body.', advice);
  checkFields(schema ?? { properties: {} }, json, advice);
}

function checkParameters({ parameters = [] }: Operation, query: URLSearchParams, advice: readonly string[]): void {
  for (const name of query.keys()) {
    // Such as the `_=TIME` with which browsers and scripts bypass a cache.
    if (name.startsWith('_')) continue;
    const known = parameters.flatMap((parameter) => (parameter.in === 'query' ? parameter.name : []));
    if (!known.includes(name)) throw createRefusal(describeUnknown('parameter', name, known), advice);
    if (query.getAll(name).length > 1) throw createRefusal(`The parameter "${name}" is given more than once.`, []);
  }
}

function checkFields({ items, properties }: Schema<never>, json: unknown, advice: readonly string[]): void {
  if (Array.isArray(json) && isRecord(items)) for (const item of json) checkFields(items, item, advice);
  if (!isRecord(json) || !isRecord(properties)) return;
  for (const [name, value] of Object.entries(json)) {
    const schema = Object.hasOwn(properties, name) ? properties[name] : undefined;
    if (!isRecord(schema)) throw createRefusal(describeUnknown('field', name, Object.keys(properties)), advice);
    checkFields(schema, value, advice);
  }
}

function describeUnknown(kind: 'parameter' | 'field', name: string, known: readonly string[]): string {
  const alternatives = known.length === 0 ? 'This request takes none' : `The known ones are ${known.join(', ')}`;
  return `Unknown ${kind} ${JSON.stringify(name)}. ${alternatives}.`;
}

function createRefusal(problem: string, suggestions: readonly string[]): RaftError {
  return new RaftError('bad-request', `${problem} Nothing was done.`, { suggestions });
}
