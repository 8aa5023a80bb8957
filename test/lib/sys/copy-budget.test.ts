import { afterEach, expect, it, vi } from 'vitest';
import { getCopyBudgetBytes } from '../../../src/lib/sys/copy-budget.ts';

const MIB = 2 ** 20;

const freemem = vi.hoisted(() => vi.fn());
vi.mock('node:os', async (importOriginal) => ({ ...(await importOriginal()), freemem }));

afterEach(() => void vi.restoreAllMocks());

it.each([
  ['ignores the page cache', 8000, 400],
  ["respects the host's free memory", 400, 100],
])('%s in a container', (_, hostMib, budgetMib) => {
  freemem.mockReturnValue(hostMib * MIB);
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(2000 * MIB);
  vi.spyOn(process, 'availableMemory').mockReturnValue(MIB);
  vi.spyOn(process.memoryUsage, 'rss').mockReturnValue(400 * MIB);

  expect(getCopyBudgetBytes()).toBe(budgetMib * MIB);
});
