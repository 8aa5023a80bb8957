import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { afterEach, expect, it, vi } from 'vitest';
import { getCopyBudgetBytes } from '../../../src/lib/sys/copy-budget.ts';

const MIB = 2 ** 20;

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

it.each([
  ['ignores the page cache', 8000, 400],
  ["respects the host's free memory", 400, 100],
])('%s in a container', (_, hostMib, budgetMib) => {
  // Test files share their modules, so a mock of the module would come too late.
  vi.spyOn(os, 'freemem').mockReturnValue(hostMib * MIB);
  syncBuiltinESMExports();
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(2000 * MIB);
  vi.spyOn(process, 'availableMemory').mockReturnValue(MIB);
  vi.spyOn(process.memoryUsage, 'rss').mockReturnValue(400 * MIB);

  expect(getCopyBudgetBytes()).toBe(budgetMib * MIB);
});
