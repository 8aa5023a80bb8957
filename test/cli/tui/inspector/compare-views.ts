import { expect, onTestFinished } from 'vitest';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { Inspected } from '../inspected.ts';

/** The screen has room for every row, so damage is always displayed. */
export async function openView(directory: string): Promise<Inspected> {
  const view = await Inspected.open(await locateAnyLog(directory), { columns: 200, rows: 60 });
  onTestFinished(() => view.close());
  return view;
}

export async function expectSameAsNew(view: Inspected, directory: string, label: string): Promise<void> {
  // The first update displays a damaged row, and the second acts on it.
  await view.update();
  await view.update();
  const fresh = await openView(directory);
  const readText = ({ lines }: Inspected) => lines.map((line) => line.map(({ text }) => text).join(''));
  for (const keys of ['gG', 'k', 's', 'G', 's']) {
    await view.press(keys);
    await fresh.press(keys);
    expect(readText(view), `${label}: ${keys}`).toEqual(readText(fresh));
  }
  fresh.close();
}
