import { expect, it } from 'vitest';
import { toFailure } from '../../src/cli/failure.ts';

it("drops the style of oclif's list of errors, which would be shown as text", () => {
  const message = 'The following error occurred:\n  \x1b[2mMissing required flag output\x1b[22m';
  const error = Object.assign(new Error(message), { oclif: { exit: 2 } });
  expect(toFailure(error).message).toBe('Missing required flag output.');
});
