import { resolveSelection } from '../../../../src/cli/log/resolve-selection.ts';
import { dumpLog, type OutputRowOptions } from '../../../../src/inspect/log/entry/output-rows.ts';
import type { SelectionRequest } from '../../../../src/inspect/log/entry/selection.ts';
import type { LogLocation } from '../../../../src/inspect/log/locate.ts';
import { collect } from '../../temp-dir.ts';

export const select = (location: LogLocation, request: SelectionRequest) =>
  resolveSelection(location, request, () => {});

export async function list(location: LogLocation, options: OutputRowOptions): Promise<string> {
  return (await collect(dumpLog(location, options))).map((row) => ('index' in row ? row.index : '!')).join(' ');
}
