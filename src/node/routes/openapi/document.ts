import { getHttpStatus, type RaftErrorCode } from '../../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../../lib/limits.ts';
import { PATHS } from '../../../net/http/paths.ts';
import type { AnyRoute } from '../../../net/http/route.ts';
import { json, type Operation } from './operation.ts';
import { OPERATIONS } from './operations.ts';
import { string } from './schema.ts';
import { errorBody, SCHEMAS } from './schemas.ts';

const DESCRIPTION =
  'Send requests to any node: a follower forwards them to the leader. Messages between nodes are left out. ' +
  'docs/HTTP.md has examples.';

const TOKEN =
  'Only with TLS, and only for callers without a client certificate: `raft tls issue NAME --role ROLE --token`.';

const NOT_MODIFIED = '304';

/** The routes and one more, which describes them all. Its answer is made when it is first asked for. */
export function withDescription(routes: readonly AnyRoute[], version: string): readonly AnyRoute[] {
  let text: string | undefined;
  const all: readonly AnyRoute[] = [
    ...routes,
    {
      method: 'GET',
      path: PATHS.description,
      role: null,
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: () => {
        text ??= `${describeRoutes(all, version)}\n`;
        return { status: 200, contentType: 'application/json', body: text };
      },
    },
  ];
  return all;
}

/**
 * The description of these routes in OpenAPI, as JSON. It is in version 3.0, because many generators of clients do
 * not read 3.1 yet. The patch version is left out: it does not change the API, and callers without a role must not
 * see it.
 */
export function describeRoutes(routes: readonly AnyRoute[], version: string): string {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [request, operation] of Object.entries(OPERATIONS)) {
    const [method = '', path = ''] = request.split(' ');
    const route = routes.find((each) => each.method === method && isAt(path, each));
    if (route !== undefined)
      paths[path] = { ...paths[path], [method.toLowerCase()]: operationObject(operation, route) };
  }
  return textOf({
    openapi: '3.0.3',
    info: {
      title: 'raft',
      description: DESCRIPTION,
      license: { name: 'MIT' },
      version: version.replace(/^(\d+\.\d+)\..*/, '$1.0'),
    },
    servers: [{ url: '/' }],
    paths,
    components: {
      schemas: SCHEMAS,
      securitySchemes: { token: { type: 'http', scheme: 'bearer', description: TOKEN } },
    },
  });
}

/** As the server finds a route. */
function isAt(path: string, route: AnyRoute): boolean {
  return route.path === path || (route.path.endsWith('/') && `${path}/`.startsWith(route.path));
}

function operationObject(operation: Operation, { role }: AnyRoute): unknown {
  const { id, tag, summary, isDeprecated, parameters, body } = operation;
  return {
    operationId: id,
    tags: [tag],
    summary,
    ...(role !== null && { description: `With TLS, the caller needs the role \`${role}\`.` }),
    ...(isDeprecated && { deprecated: true }),
    ...(parameters && { parameters }),
    ...(body && { requestBody: { required: true, content: body } }),
    responses: responsesOf(operation),
    security: role === null ? [] : [{}, { token: [] }],
  };
}

function responsesOf({ answer, answerHeaders, errors, statuses = {}, failure }: Operation): unknown {
  const content = { ...json(errorBody), ...failure };
  const codes: readonly RaftErrorCode[] = ['not-permitted', ...errors];
  const usual = codes.map((code) => {
    const same = codes.filter((each) => getHttpStatus(each) === getHttpStatus(code));
    return [getHttpStatus(code), same.map((each) => `\`${each}\``).join(', ')] as const;
  });
  const failures = { ...Object.fromEntries(usual), ...statuses, default: 'Any other failure.' };
  return {
    200: {
      description: 'Done.',
      ...(answerHeaders && { headers: headersOf(answerHeaders) }),
      content: answer,
    },
    ...Object.fromEntries(
      Object.entries(failures).map(([status, description]) => [
        status,
        { description, ...(status !== NOT_MODIFIED && { content }) },
      ]),
    ),
  };
}

function headersOf(names: readonly string[]): unknown {
  return Object.fromEntries(names.map((name) => [name, { schema: string }]));
}

/** Writes the schemas with names once, and refers to them elsewhere. */
function textOf(document: object): string {
  const names = new Map<unknown, string>(Object.entries(SCHEMAS).map(([name, schema]) => [schema, name]));
  return JSON.stringify(document, function (this: unknown, _, value: unknown) {
    const name = this === SCHEMAS ? undefined : names.get(value);
    return name === undefined ? value : { $ref: `#/components/schemas/${name}` };
  });
}
