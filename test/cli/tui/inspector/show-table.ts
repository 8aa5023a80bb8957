import { createLogTable } from '../../../../src/cli/log/log-table.ts';
import {
  computeInspectorLayout,
  createInspectorState,
  type InspectorState,
} from '../../../../src/cli/tui/inspector/inspector-state.ts';
import { renderInspectorScreen } from '../../../../src/cli/tui/inspector/inspector-view.tsx';
import { readDescribedRows, shortenNames } from '../../../../src/cli/tui/inspector/table/table-lines.ts';
import { buildTableView, reduceTable } from '../../../../src/cli/tui/inspector/table/table-view.ts';
import { renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { SecretMasker } from '../../../../src/inspect/log/entry/secrets.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { keysFrom } from '../keys-from.ts';

export async function openTable(paths: readonly string[]) {
  const logs = paths.map(async (name) => ({ name, location: await locateAnyLog(name), writerStatus: 'none' as const }));
  return await createLogTable(await Promise.all(logs));
}

/** Opens the view, presses keys, and returns the screen without colours. */
export async function show(paths: readonly string[], keys = '', columns = 80, rows = 24): Promise<string> {
  const table = await openTable(paths);
  await table.update();
  const initial: InspectorState = { ...createInspectorState({ columns, rows }), selectedLog: 0, isSeekingDamage: true };
  let state = reduceTable(initial, { type: 'indexed', progress: undefined }, table.rows);
  for (const key of keysFrom(keys)) state = reduceTable(state, { type: 'key', key }, table.rows);
  const listEnd = state.listTop + computeInspectorLayout(state).listRows;
  const visibleRows = await readDescribedRows(table, state.listTop, listEnd, new SecretMasker(true));
  const view = buildTableView(state, { rows: table.rows, names: shortenNames(paths), visibleRows });
  return renderRows(renderInspectorScreen(view), columns).join('\n');
}
