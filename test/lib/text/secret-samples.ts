import { inspect } from 'node:util';
import { expect } from 'vitest';

const BODY = 'MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg/q7Lm4Zr9Tb3Vw8Y';
export const PEM = `-----BEGIN PRIVATE KEY-----\n${BODY}\n-----END PRIVATE KEY-----\n`;

/** Returns the error as `console.error` prints it, with its stack and causes. */
export const printError = (action: () => unknown) => Promise.resolve().then(action).then(String, inspect);

export const SECRETS = [
  PEM,
  PEM.replaceAll('\n', '\\n'),
  btoa(PEM),
  btoa(`# ann\n${PEM}`.repeat(9)),
  BODY,
  'eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.q7Lm4Zr9',
  'hvs.q7Lm4Zr9Tb3Vw8Yc5Kd1Nf6G',
  '3f2b8c1e-7a4d-4e9b-b6c5-0d1e2f3a4b5c',
  'q7Lm4Zr9Tb3/w8Yc5Kd1Nf6Gq7Lm4Zr9Tb3Vw8Yc5Kd=',
  'hJw9MnWUb3DWimY/ItZJP6l5R6rfOE8e',
  'keys:\n- name: one\n  secret: q7Lm4Zr9Tb3Vw8Yc',
  '{"secret":"q7Lm4Zr9Tb3Vw8Yc"}',
];

/** Expects that `read`, which gets the secret in place of a path, fails without showing a part of it. */
export async function expectNotRepeated(secret: string, read: () => unknown): Promise<void> {
  const text = await printError(read);
  expect(text).toContain('Expected the path of a file');
  for (const part of secret.match(/\w{12}/g) ?? []) expect(text).not.toContain(part);
}
