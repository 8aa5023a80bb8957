import { expect, it, onTestFinished, vi } from 'vitest';
import { startNode } from '../../src/node/start-node.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it.each([
  [128, [expect.stringMatching(/does not fit in this container's 128 MiB.* may be a soft limit/)]],
  [65_536, []],
  [0, []],
])('a node in a container of %i MiB says whether its store fits', async (mib, expected) => {
  const limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(mib * 2 ** 20);
  onTestFinished(() => limit.mockRestore());
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (text: string) => void warnings.push(text) };
  const node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger });
  await node.stop();

  expect(warnings.filter((text) => text.includes('container'))).toEqual(expected);
});
