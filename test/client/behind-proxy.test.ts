import { expect, it } from 'vitest';
import { createDeadlineError } from '../../src/client/deadline.ts';
import { classifyAdminResult, classifyQueryResult } from '../../src/client/transport/response-outcome.ts';

const SERVER = 'http://proxy';
const answer = (status: number) => ({ type: 'answered', status, headers: {}, body: new Uint8Array() }) as const;

it.each([
  [301, 'redirects'],
  [401, 'denies access'],
  [413, 'of this size'],
  [429, 'rate-limits'],
  [404, 'is not a Raft node'],
])('names the cause of HTTP status %i', (status, cause) => {
  expect(() => classifyQueryResult(SERVER, answer(status))).toThrow(cause);
});

it('retries a query if the proxy cannot reach its node, and names the proxy at the timeout', () => {
  const outcome = classifyQueryResult(SERVER, answer(502));
  const lastError = outcome.type === 'again' ? outcome.error : undefined;
  const deadline = { timeoutMs: 1000, responseCounts: undefined };
  expect(createDeadlineError('read', deadline, lastError).message).toContain('proxy that cannot reach its node');
});

it('reports that an admin request may take effect after the proxy has timed out', () => {
  expect(() => classifyAdminResult(SERVER, answer(504), () => null)).toThrow('may still take effect');
});
