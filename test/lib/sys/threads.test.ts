import { expect, it } from 'vitest';
import { hasThreadExited } from '../../../src/lib/sys/platform/threads.ts';

it('the absence of a thread proves nothing if its id is from another pid namespace', async () => {
  expect(await hasThreadExited(process.pid, { threadId: 2 ** 30, pidNamespace: 'pid:[1]' })).toBe(false);
});
