import { Ajv } from 'ajv';
import { requirePresent } from '../../../src/lib/assert.ts';
import { HEADERS } from '../../../src/net/http/paths.ts';

/** What the tests read of a description in OpenAPI. */
export interface Description {
  readonly info: { readonly version: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, DescribedOperation>>>>;
  readonly components: unknown;
}

interface DescribedOperation {
  readonly operationId: string;
  readonly responses: Readonly<Record<string, DescribedResponse>>;
}

interface DescribedResponse {
  readonly headers?: Readonly<Record<string, unknown>>;
  readonly content?: Readonly<Record<string, { readonly schema: LineSchema }>>;
}

/** A schema, or for a text of many JSON documents, that of one. */
type LineSchema = Readonly<Record<string, unknown>> & {
  readonly 'x-json'?: Readonly<Record<string, unknown>>;
  readonly 'x-line'?: Readonly<Record<string, unknown>>;
};

/** The requests of a description, as `GET /path`. */
export function requestsIn({ paths }: Description): readonly string[] {
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  );
}

/** Compares answers of nodes with their description. */
export class DescribedAnswers {
  readonly #description: Description;
  readonly #ajv = new Ajv({ strict: false, validateFormats: false });
  /** The requests that were answered with status 200. */
  readonly successes = new Set<string>();

  constructor(description: Description) {
    this.#description = description;
  }

  /** Sends a request, and returns the status of the answer. Throws if that is not as described. */
  async ask(url: string, request: string, init: RequestInit = {}): Promise<number> {
    const [method = '', target = ''] = request.split(' ');
    const response = await fetch(`${url}${target}`, { ...init, method });
    const { status, headers } = response;
    const described = this.#find(method, target.replace(/\?.*/, ''), status);
    // Only a key with a deadline has that header.
    const missing = Object.keys(described.headers ?? {}).filter(
      (name) => !headers.has(name) && name !== HEADERS.expiresAt,
    );
    const problem = missing.length > 0 ? `no ${missing}` : this.#problemWith(await bodyOf(response), described);
    if (problem !== undefined) throw new Error(`${request} is answered with ${status}, but ${problem}`);
    return status;
  }

  #problemWith({ type, text }: Body, { content }: DescribedResponse): string | undefined {
    if (content === undefined) return text === '' ? undefined : `the body ${text}`;
    const schema = content[type]?.schema;
    if (schema === undefined) return `the type ${type}`;
    const line = schema['x-line'] ?? schema['x-json'];
    const isValid = this.#ajv.compile({ ...(line ?? schema), components: this.#description.components });
    const documents = line === undefined ? [text] : text.trim().split('\n');
    const values = documents.map((each) => (line !== undefined || type.includes('json') ? JSON.parse(each) : each));
    return values.every((value) => isValid(value)) ? undefined : this.#ajv.errorsText(isValid.errors);
  }

  #find(method: string, path: string, status: number): DescribedResponse {
    const { paths } = this.#description;
    const template = paths[path] === undefined ? path.replace(/[^/]+$/, '{key}') : path;
    const operation = requirePresent(paths[template]?.[method.toLowerCase()], `the description of ${method} ${path}`);
    if (status === 200) this.successes.add(`${method} ${template}`);
    return requirePresent(operation.responses[status], `the status ${status} of ${method} ${path}`);
  }
}

/** What the server has sent, without the parameters of its type. */
interface Body {
  readonly type: string;
  readonly text: string;
}

/** The whole body, or the first part of one that never ends. */
async function bodyOf(response: Response): Promise<Body> {
  const type = response.headers.get('content-type')?.replace(/;.*/, '') ?? '';
  if (!response.url.includes('/raft/watch')) return { type, text: await response.text() };
  for await (const chunk of response.body ?? []) return { type, text: Buffer.from(chunk).toString() };
  return { type, text: '' };
}
