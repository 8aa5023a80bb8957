import { expect, it } from 'vitest';
import { createDeadlineError } from '../../src/client/deadline.ts';
import { classifyAdminResult, classifyQueryResult } from '../../src/client/transport/response-outcome.ts';

const SERVER = 'http://proxy';
const answer = (status: number) => ({ type: 'failed', sent: true, cause: 'stranger', reason: '', status }) as const;

it.each([
  [301, 'redirects'],
  [401, 'denies access'],
  [413, 'of this size'],
  [429, 'rate-limits'],
  [404, 'is not a Raft node'],
  [502, 'proxy that cannot reach its node'],
])('retries a query after HTTP status %i, and names the cause at the timeout', (status, cause) => {
  const outcome = classifyQueryResult(SERVER, answer(status));
  const lastError = outcome.type === 'again' ? outcome.error : undefined;
  const deadline = { timeoutMs: 1000, responseCounts: undefined };
  expect(createDeadlineError('read', deadline, lastError).message).toContain(cause);
});

it('reports that an admin request may take effect after the proxy has timed out', () => {
  expect(() => classifyAdminResult(SERVER, answer(504), () => null)).toThrow('may still take effect');
  expect(() => classifyAdminResult(SERVER, answer(504), () => null, true)).toThrow(
    expect.objectContaining({ suggestions: [expect.stringContaining('raft status'), expect.any(String)] }),
  );
});
