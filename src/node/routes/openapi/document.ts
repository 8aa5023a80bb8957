import { getHttpStatus, type RaftErrorCode } from '../../../lib/errors.ts';
import { PATHS } from '../../../net/http/paths.ts';
import { type AnyRoute, createGetRoute, matchesPath } from '../../../net/http/route.ts';
import { OPERATIONS, type Operation, toJsonContent } from './operations.ts';
import { string } from './schema-builders.ts';
import { errorBody, SCHEMAS } from './schemas.ts';

const API_DESCRIPTION =
  'Send requests to any node: a follower answers most reads itself, and forwards writes to the leader. ' +
  'An unknown parameter or field gets 400, except on routes that need no role. ' +
  'Peer-to-peer endpoints are not listed. docs/reference/http.md has examples.';

const TOKEN_DESCRIPTION =
  'For TLS callers without a client certificate. Create a token with `raft tls issue NAME --role ROLE --token`.';

const NOT_MODIFIED = '304';

/** Returns `routes` plus `GET /openapi.json`, which describes them all. */
export function addOpenApiRoute(routes: readonly AnyRoute[], version: string): readonly AnyRoute[] {
  let cachedDocument: string | undefined;
  const describingRoute = createGetRoute(PATHS.description, null, { kind: 'control' }, () => {
    cachedDocument ??= `${renderOpenApiDocument(allRoutes, version)}\n`;
    return { status: 200, contentType: 'application/json', body: cachedDocument };
  });
  const allRoutes: readonly AnyRoute[] = [...routes, describingRoute];
  return allRoutes;
}

/** Uses OpenAPI 3.0, because many client generators do not read 3.1 yet. */
export function renderOpenApiDocument(routes: readonly AnyRoute[], version: string): string {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [methodAndPath, operation] of Object.entries(OPERATIONS)) {
    const [method = '', path = ''] = methodAndPath.split(' ');
    const route = routes.find((each) => each.method === method && matchesPath(each, path));
    if (route !== undefined)
      paths[path] = { ...paths[path], [method.toLowerCase()]: buildOperationObject(operation, route) };
  }
  return serializeWithRefs({
    openapi: '3.0.3',
    info: {
      title: 'raft',
      description: API_DESCRIPTION,
      license: { name: 'MIT' },
      // Hide the patch number: it does not affect the API, and unauthenticated callers must not see it.
      version: version.replace(/^(\d+\.\d+)\..*/, '$1.0'),
    },
    servers: [{ url: '/' }],
    paths,
    components: {
      schemas: SCHEMAS,
      securitySchemes: { token: { type: 'http', scheme: 'bearer', description: TOKEN_DESCRIPTION } },
    },
  });
}

function buildOperationObject(operation: Operation, { role }: AnyRoute): unknown {
  const { id, tag, summary, isDeprecated, parameters, body } = operation;
  return {
    operationId: id,
    tags: [tag],
    summary,
    ...(role !== null && { description: `With TLS, the caller needs the role \`${role}\`.` }),
    ...(isDeprecated && { deprecated: true }),
    ...(parameters && { parameters }),
    ...(body && { requestBody: { required: true, content: body } }),
    responses: buildResponsesObject(operation),
    // The empty alternative makes the token optional.
    security: role === null ? [] : [{}, { token: [] }],
  };
}

function buildResponsesObject(operation: Operation): unknown {
  const { response, responseHeaders, rejection, errors, extraStatuses, errorContent } = operation;
  const errorContentByType = { ...toJsonContent(errorBody), ...errorContent };
  const codes: readonly RaftErrorCode[] = ['not-permitted', ...errors];
  const statusDescriptions = codes.map((code) => {
    const codesWithSameStatus = codes.filter((each) => getHttpStatus(each) === getHttpStatus(code));
    return [getHttpStatus(code), codesWithSameStatus.map((each) => `\`${each}\``).join(', ')] as const;
  });
  const descriptionsByStatus = {
    ...Object.fromEntries(statusDescriptions),
    ...extraStatuses,
    default: 'Any other failure.',
  };
  return {
    200: {
      description: 'Done.',
      ...(responseHeaders && { headers: buildHeadersObject(responseHeaders) }),
      content: response,
    },
    ...(rejection && { 422: { description: 'The state machine has rejected the request.', content: rejection } }),
    ...Object.fromEntries(
      Object.entries(descriptionsByStatus).map(([status, description]) => [
        status,
        { description, ...(status !== NOT_MODIFIED && { content: errorContentByType }) },
      ]),
    ),
  };
}

function buildHeadersObject(names: readonly string[]): unknown {
  return Object.fromEntries(names.map((name) => [name, { schema: string }]));
}

/** Serializes the document, writing each named schema once and a `$ref` wherever it is used. */
function serializeWithRefs(document: object): string {
  const namesBySchema = new Map<unknown, string>(Object.entries(SCHEMAS).map(([name, schema]) => [schema, name]));
  return JSON.stringify(document, function (this: unknown, _, value: unknown) {
    // `this` is the object that contains `value`. Within `SCHEMAS`, write the definition itself.
    const name = this === SCHEMAS ? undefined : namesBySchema.get(value);
    return name === undefined ? value : { $ref: `#/components/schemas/${name}` };
  });
}
