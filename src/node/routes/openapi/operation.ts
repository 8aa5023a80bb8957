import type { RaftErrorCode } from '../../../lib/errors.ts';
import { HEADERS } from '../../../net/http/paths.ts';
import { NDJSON_TYPE } from '../../../net/http/route.ts';
import { bytes, choice, integer, type Schema, string } from './schema.ts';

/** One request of the API. Its route has the rest, such as the role of the caller. */
export interface Operation {
  /** The name of the function in a generated client. */
  readonly id: string;
  readonly tag: string;
  readonly summary: string;
  readonly isDeprecated?: true;
  readonly parameters?: readonly Parameter[];
  readonly body?: Content;
  /** The answer with status 200. */
  readonly answer: Content;
  readonly answerHeaders?: readonly string[];
  /** The errors that a client should expect. Each has the status of its code. */
  readonly errors: readonly RaftErrorCode[];
  /** Other statuses, and what they mean. All but 304 have an `ErrorBody`. */
  readonly statuses?: Readonly<Record<number, string>>;
  /** What the route answers with an error, if not an `ErrorBody`. */
  readonly failure?: Content;
}

export interface Parameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required?: boolean;
  readonly description?: string;
  readonly schema: Schema<never>;
}

/** What a request or a response can contain, by media type. */
export type Content = Readonly<Record<string, { readonly schema: Schema<never> }>>;

export const TEXT_CONTENT: Content = { 'text/plain': { schema: string } };

export const BYTES_CONTENT: Content = { 'application/octet-stream': { schema: bytes } };

/** What the state machine takes and answers. That of the key-value store is text. */
export const MACHINE_CONTENT: Content = { ...TEXT_CONTENT, ...BYTES_CONTENT };

export function json(schema: Schema<never>): Content {
  return { 'application/json': { schema } };
}

/** A JSON document per line. OpenAPI 3.0 has no word for it, so the schema of a line is in an extension. */
export function lines(line: Schema<never>): Content {
  return { [NDJSON_TYPE]: { schema: { ...string, 'x-line': line } } };
}

export function query(name: string, description: string, schema: Schema<never> = string): Parameter {
  return { name, in: 'query', description, schema };
}

export function header(name: string, description: string, schema: Schema<never> = string): Parameter {
  return { name, in: 'header', description, schema };
}

export const CONSISTENCY = query(
  'consistency',
  '`stale` reads what this node has applied.',
  choice('linearizable', 'stale'),
);

/** The session headers of a command. With them it is applied once, even if it is sent again. */
export const SESSION: readonly Parameter[] = [
  header(HEADERS.session, 'The id of a session: 32 hexadecimal digits. Send all four headers or none.'),
  header(HEADERS.sequence, 'The number of the command in its session, from 1.', integer),
  header(HEADERS.acknowledged, 'The lowest number without a response so far.', integer),
  header(HEADERS.sessionOpened, '`lastApplied` of a node when the session began.', integer),
];
