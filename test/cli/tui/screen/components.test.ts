import { createElement } from 'react';
import { expect, it } from 'vitest';
import { renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { Dialog, Panel, Screen } from '../../../../src/cli/tui/screen/components.tsx';
import { line, type TerminalSize } from '../../../../src/cli/tui/screen/line.ts';

it('gives a flexible panel the space that is left, cuts long text, and covers it with a dialog', () => {
  const fixed = { title: line('A title that is too long for the border'), titleRight: line('right'), height: 3 };
  const fill = ({ columns, rows }: TerminalSize) => Array(9).fill(line(`${columns}x${rows} `.repeat(9)));
  const screen = createElement(
    Screen,
    { size: { columns: 40, rows: 10 }, status: line('keys'), statusRight: line('busy') },
    Panel({ ...fixed, children: [line('日本語'), line('hidden')] }),
    Panel({ title: line('Rest'), footer: line('legend'), children: fill }),
    Dialog({ title: line('Sure?'), children: [line('y yes   n no')] }),
  );
  expect(`\n${renderRows(screen, 40).join('\n')}`).toMatchInlineSnapshot(`
    "
    ╭ A title that is too long for…  right ╮
    │ 日本語                               │
    ╰──────────────────────────────────────╯
    ╭ Rest ─────╭ Sure? ───────╮───────────╮
    │ 36x4 36x4 │ y yes   n no │6x4 36x4 … │
    │ 36x4 36x4 ╰──────────────╯6x4 36x4 … │
    │ 36x4 36x4 36x4 36x4 36x4 36x4 36x4 … │
    │ 36x4 36x4 36x4 36x4 36x4 36x4 36x4 … │
    ╰ legend ──────────────────────────────╯
    keys                                busy"
  `);
});
