import { onTestFinished } from 'vitest';
import { Inspected } from '../inspected.ts';

export async function open(log: Parameters<typeof Inspected.open>[0], keys: string): Promise<Inspected> {
  const screen = await Inspected.open(log, { columns: 80, rows: 24 });
  onTestFinished(() => screen.close());
  await screen.press(keys);
  return screen;
}
