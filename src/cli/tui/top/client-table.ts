import { formatBytes, formatCount } from '../../../lib/text/format.ts';
import { joinWithAnd } from '../../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { fitLine, type Line, line, type Style, span, wrapToLines } from '../screen/line.ts';

const TITLES = ['reads/s', 'writes/s', 'bytes/s', 'pending'];
const CELL_WIDTH = 9;
const NAME_WIDTH_MIN = 9;
const NAME_WIDTH_MAX = 64;

export function renderClientTable({ traffic }: ClusterOverview, columns: number): readonly Line[] {
  if (traffic === undefined) return wrapToLines('Unknown: no node reports its clients.', columns);
  const { clients, uncountedNodes } = traffic;
  const cellCount = Math.min(TITLES.length, Math.floor((columns - NAME_WIDTH_MIN) / CELL_WIDTH));
  const renderRow = (name: string, cells: readonly string[], style?: Style) => [
    ...fitLine(line(escapeControlCharacters(name), style), Math.min(NAME_WIDTH_MAX, columns - cellCount * CELL_WIDTH)),
    ...cells.slice(0, cellCount).map((text) => span(text.padStart(CELL_WIDTH), style)),
  ];
  const rows = clients.map(({ name, readsPerSecond: reads, writesPerSecond: writes, bytesPerSecond, pending }) =>
    renderRow(name, [
      formatCount(reads),
      formatCount(writes),
      formatBytes(bytesPerSecond, 'compact'),
      formatCount(pending),
    ]),
  );
  const note = `The clients of ${joinWithAnd(uncountedNodes)} are unknown.`;
  return [
    ...(rows.length === 0
      ? [line('No reads or writes were counted.')]
      : [renderRow('client', TITLES, 'bold'), ...rows]),
    ...(uncountedNodes.length === 0 ? [] : wrapToLines(note, columns, 'note')),
  ];
}
