import { expect, it } from 'vitest';
import { AUTHORITY_EXPIRED_CODE, describeConnectionError } from '../../../src/net/http/tls-problem.ts';

it.each([
  ['socket hang up', 'ECONNRESET', 'socket hang up'],
  ['', 'ECONNREFUSED', 'ECONNREFUSED'],
  ['', undefined, 'the connection failed'],
])('a connection that fails with "%s" and the code %s has a reason', (message, code, reason) => {
  const error = Object.assign(new Error(message), code && { code });
  expect(describeConnectionError(error, false)).toEqual({ cause: 'connection', reason, code });
});

it('an expired CA has a code of its own', () => {
  const error = Object.assign(new Error('expired'), { code: 'CERT_HAS_EXPIRED', expiredAuthority: 'root' });
  expect(describeConnectionError(error, false)).toMatchObject({ cause: 'certificate', code: AUTHORITY_EXPIRED_CODE });
});
