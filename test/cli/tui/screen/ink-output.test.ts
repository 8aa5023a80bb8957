// An alias replaces Ink's `Output` with our own. Both must show the same screen.

import xterm from '@xterm/headless';
import * as fc from 'fast-check';
import { createElement } from 'react';
import { expect, it, vi } from 'vitest';
import InkOutput from '../../../../node_modules/ink/build/output.js';
import Output from '../../../../scripts/ink-output.ts';
import { STYLE_CODES, toAnsiText } from '../../../../src/cli/tui/screen/ansi-styles.ts';
import { renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { Screen } from '../../../../src/cli/tui/screen/components.tsx';
import { type Line, line, type Style, span } from '../../../../src/cli/tui/screen/line.ts';

const WIDTH = 60;

type Write = readonly [x: number, text: Line];

function draw(Grid: typeof Output | typeof InkOutput, writes: readonly Write[]): string {
  const grid = new Grid({ width: WIDTH, height: 1 });
  for (const [x, text] of writes) grid.write(x, 0, ' ', { transformers: [() => toAnsiText(text)] });
  return grid.get().output;
}

/** Lists the character and the attributes that a terminal shows in each cell. */
async function readCells(row: string): Promise<readonly string[]> {
  const terminal = new xterm.Terminal({ cols: WIDTH, rows: 1, allowProposedApi: true });
  await new Promise<void>((resolve) => terminal.write(row, resolve));
  return Array.from({ length: WIDTH }, (_, x) => {
    const cell = terminal.buffer.active.getLine(0)?.getCell(x);
    return [
      cell?.getChars() || ' ',
      cell?.getFgColor(),
      cell?.getBgColor(),
      !cell?.isBold(),
      !cell?.isInverse(),
    ].join();
  });
}

async function expectSameScreen(writes: readonly Write[]): Promise<void> {
  expect(await readCells(draw(Output, writes))).toEqual(await readCells(draw(InkOutput, writes)));
}

function createLines(...characters: readonly string[]): fc.Arbitrary<Line> {
  const text = fc.string({ unit: fc.constantFrom(...characters), maxLength: 5 });
  const style = fc.constantFrom(...(Object.keys(STYLE_CODES) as Style[]));
  return fc.array(
    fc.tuple(text, style).map((pair) => span(...pair)),
    { maxLength: 4 },
  );
}

it('is the grid that the screens of the tests are drawn with', () => {
  using get = vi.spyOn(Output.prototype, 'get');
  renderRows(createElement(Screen, { size: { columns: WIDTH, rows: 10 }, status: line('keys') }), WIDTH);
  expect(get).toHaveBeenCalled();
});

it('draws styled lines over each other as Ink does', async () => {
  const writes = fc.array(fc.tuple(fc.nat(15), createLines('a', ' ', '─', '…', 'e\u0301')), { maxLength: 4 });
  await fc.assert(fc.property(writes, expectSameScreen), { numRuns: 50 });
});

it('places text after wide characters as Ink does', async () => {
  const check = (text: Line) =>
    expectSameScreen([
      [50, line('│')],
      [2, text],
    ]);
  await fc.assert(fc.property(createLines('a', '日', '本'), check), { numRuns: 30 });
});

it('blanks a wide character that is half covered, so that the row keeps its width', () => {
  const writes: readonly Write[] = [
    [0, line('日本語|')],
    [1, line('ab')],
  ];
  expect(draw(Output, writes)).toBe(' ab 語|');
});

it('keeps a combining mark that starts a span', () => {
  expect(draw(Output, [[0, line('e\u0301\u0302x')]])).toBe('e\u0301\u0302x');
  expect(draw(Output, [[0, [span('e', 'bold'), span('\u0301x')]]])).toBe('\u001b[1me\u0301\u001b[0mx');
});

it('gives an emoji of several pictographs two cells', () => {
  const writes: readonly Write[] = [
    [4, line('|')],
    [0, line('👨\u200D👩\u200D👧x')],
  ];
  expect(draw(Output, writes)).toBe('👨\u200D👩\u200D👧x |');
});

it('gives its own cell to an ellipsis that cuts an emoji after the joiner', () => {
  const writes: readonly Write[] = [
    [4, line('|')],
    [0, line('👩\u200D…')],
  ];
  expect(draw(Output, writes)).toBe('👩\u200D… |');
});
