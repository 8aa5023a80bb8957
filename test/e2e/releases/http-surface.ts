import { compareShapes, type JsonShape, shapeOf } from './json-shape.ts';

/** Sent one after the other. */
const REQUESTS: readonly (readonly [request: string, body?: string])[] = [
  // First, because only a leader has all metrics.
  ['GET /metrics'],
  ['POST /raft/command', 'put http 1'],
  ['POST /raft/command', ''],
  ['GET /raft/command'],
  ['POST /raft/commands', 'put http 2\n'],
  ['POST /raft/query', 'get http'],
  ['POST /raft/query', 'nonsense'],
  ['POST /raft/query?consistency=stale', 'get http'],
  ['GET /raft/status'],
  ['GET /raft/stats'],
  ['GET /raft/id'],
  ['GET /raft/snapshot'],
  ['GET /raft/watch?key=http&from=1'],
  ['GET /livez'],
  ['GET /readyz'],
  ['POST /raft/configuration', '{}'],
  ['POST /raft/nothing', ''],
  ['POST /raft/transfer', '{"target":null}'],
];

/** The responses of a node by their requests. */
export type HttpSurface = Readonly<Record<string, HttpResponse>>;

interface HttpResponse {
  readonly status: number;
  readonly type: string | null;
  /** The names of those that belong to raft. */
  readonly headers: readonly string[];
  readonly json: JsonShape;
  /** Each metric with its type and labels, by `GET /metrics`. */
  readonly metrics: readonly string[];
}

/** Uses each route of the leader. */
export async function httpSurface(url: string): Promise<HttpSurface> {
  const responses: [string, HttpResponse][] = [];
  for (const [request, body] of REQUESTS) {
    const [method = '', path] = request.split(' ');
    const response = await fetch(`${url}${path}`, { method, ...(body === undefined ? {} : { body }) });
    const type = response.headers.get('content-type');
    const text = await textOf(response);
    responses.push([
      [request, body].join(' ').trim(),
      {
        status: response.status,
        type,
        headers: [...response.headers.keys()].filter((name) => name.startsWith('raft-')),
        json: shapeOf(type === 'application/octet-stream' ? '' : text),
        metrics: request === 'GET /metrics' ? metricsIn(text) : [],
      },
    ]);
  }
  return Object.fromEntries(responses);
}

/** The whole body, or the first part of one that never ends. */
async function textOf(response: Response): Promise<string> {
  if (!response.url.includes('/raft/watch')) return response.text();
  for await (const chunk of response.body ?? []) return Buffer.from(chunk).toString();
  return '';
}

function metricsIn(text: string): readonly string[] {
  const types = [...text.matchAll(/^# TYPE (\S+ \S+)$/gm)].map(([, metric = '']) => metric);
  const labels = [...text.matchAll(/^(\w+)\{(\w+)=/gm)].map(([, name, label]) => `${name} with ${label}`);
  return [...new Set([...types, ...labels])];
}

/** What a program that sends the same requests would miss. */
export function compareHttp(was: HttpSurface, is: HttpSurface): readonly string[] {
  return Object.entries(was).flatMap(([request, before]) => {
    const now = is[request];
    if (now === undefined) return [`${request} is not tested any more`];
    if (now.status !== before.status) return [`${request} has status ${now.status}, not ${before.status}`];
    return [
      ...(now.type === before.type ? [] : [`${request} has type ${now.type}, not ${before.type}`]),
      ...missing(before.headers, now.headers).map((name) => `${request} has no header ${name}`),
      ...compareShapes(request, before.json, now.json),
      ...missing(before.metrics, now.metrics).map((metric) => `there is no metric ${metric}`),
    ];
  });
}

function missing(was: readonly string[], is: readonly string[]): readonly string[] {
  return was.filter((name) => !is.includes(name));
}
