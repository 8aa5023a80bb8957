import type { LogLocation } from '../../../../src/inspect/log/locate.ts';
import { Inspected } from '../inspected.ts';

export async function showFile(path: string | LogLocation, keys: string, rows = 50): Promise<string> {
  const inspector = await Inspected.open(path, { columns: 160, rows });
  using _ = { [Symbol.dispose]: () => inspector.close() };
  await inspector.press(keys);
  return inspector.frame;
}
