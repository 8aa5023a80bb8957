import type { IncomingMessage } from 'node:http';
import { RaftError } from '../../lib/errors.ts';
import type { Route } from './route.ts';

/** Throws if a request's headers make it unacceptable for every route. */
export function validateRequestHeaders({ headers, headersDistinct, httpVersion }: IncomingMessage): void {
  // Browsers add `Origin` to requests from web pages. No web page may access a node, not even on loopback.
  if (headers.origin !== undefined)
    throw new RaftError('not-permitted', 'Requests from web pages are not allowed (Origin header).');
  const hostHeaderCount = headersDistinct.host?.length ?? 0;
  if (hostHeaderCount > 1 || (hostHeaderCount === 0 && httpVersion === '1.1'))
    throw new RaftError('bad-request', 'An HTTP/1.1 request needs one Host header.');
  // With `gzip, chunked`, `node:http` would pass on the body still compressed.
  if (!/^(chunked)?$/i.test(headers['transfer-encoding'] ?? ''))
    throw new RaftError('unsupported', 'The only supported Transfer-Encoding is chunked.');
}

export function createExpectHeaderError(): RaftError {
  return new RaftError('bad-request', 'The only supported expectation is 100-continue.');
}

export function createBodyTooLargeError({ path, bodyBytesMax }: Route): RaftError {
  return new RaftError('too-large', `${path} takes at most ${bodyBytesMax} bytes.`);
}

export function createTooManyBodiesError(): RaftError {
  return new RaftError('too-many', 'Too many request bodies are in progress. This request was refused.', {
    suggestions: ['Try again soon.'],
  });
}
