import type { RaftErrorCode } from '../../../lib/errors.ts';
import { HEADERS } from '../../../net/http/paths.ts';
import { NDJSON_CONTENT_TYPE } from '../../../net/http/route.ts';
import { bytes, enumeration, integer, type Schema, string } from './schema-builders.ts';

/** The OpenAPI description of one method and path. Other details, such as the required role, come from its route. */
export interface Operation {
  /** The name of the function in a generated client. */
  readonly id: string;
  readonly tag: string;
  readonly summary: string;
  readonly isDeprecated?: true;
  readonly parameters?: readonly OperationParameter[];
  readonly body?: BodySchemas;
  /** The body of the 200 response. */
  readonly response: BodySchemas;
  readonly responseHeaders?: readonly string[];
  /** The error codes that a client should expect. Each code determines its HTTP status. */
  readonly errors: readonly RaftErrorCode[];
  /** Descriptions of further status codes. All except 304 have an `ErrorBody`. */
  readonly extraStatuses?: Readonly<Record<number, string>>;
  /** Further media types of error responses, for a route whose errors are not always an `ErrorBody`. */
  readonly errorContent?: BodySchemas;
}

export interface OperationParameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required?: boolean;
  readonly description?: string;
  readonly schema: Schema<never>;
}

/** The schemas of a request or response body, by media type. `Schema<never>` stands for any schema. */
export type BodySchemas = Readonly<Record<string, { readonly schema: Schema<never> }>>;

export const TEXT_CONTENT: BodySchemas = { 'text/plain': { schema: string } };

export const BYTES_CONTENT: BodySchemas = { 'application/octet-stream': { schema: bytes } };

/** The body of a state machine command or response: text for the key-value store, otherwise arbitrary bytes. */
export const MACHINE_CONTENT: BodySchemas = { ...TEXT_CONTENT, ...BYTES_CONTENT };

export function toJsonContent(schema: Schema<never>): BodySchemas {
  return { 'application/json': { schema } };
}

/** One JSON document per line. OpenAPI 3.0 cannot express this, hence the extension `x-line`. */
export function toNdjsonContent(lineSchema: Schema<never>): BodySchemas {
  return { [NDJSON_CONTENT_TYPE]: { schema: { ...string, 'x-line': lineSchema } } };
}

export function defineQueryParameter(
  name: string,
  description: string,
  schema: Schema<never> = string,
): OperationParameter {
  return { name, in: 'query', description, schema };
}

export function defineHeaderParameter(
  name: string,
  description: string,
  schema: Schema<never> = string,
): OperationParameter {
  return { name, in: 'header', description, schema };
}

export const CONSISTENCY_PARAMETER = defineQueryParameter(
  'consistency',
  '`stale` reads what this node has applied.',
  enumeration('linearizable', 'stale'),
);

/** The session headers, which ensure that a command is applied only once even if it is retried. */
export const SESSION_PARAMETERS: readonly OperationParameter[] = [
  defineHeaderParameter(HEADERS.session, 'The id of a session: 32 hexadecimal digits. Send all four headers or none.'),
  defineHeaderParameter(HEADERS.sequence, 'The number of the command in its session, from 1.', integer),
  defineHeaderParameter(HEADERS.acknowledged, 'The lowest number without a response so far.', integer),
  defineHeaderParameter(HEADERS.sessionOpened, '`lastApplied` of a node when the session began.', integer),
];
