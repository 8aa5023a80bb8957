import type { Key } from './keys.ts';
import { justified, type Line, line } from './line.ts';
import type { Size } from './size.ts';

/** A text on the full screen, such as the help. It scrolls if it is too long. */
export interface Page {
  readonly lines: readonly Line[];
  /** Always visible below the text. */
  readonly legend: readonly Line[];
  /** Describes the keys that scroll and the keys that go back. */
  readonly keys: { readonly scroll: string; readonly back: string };
}

/** The highest possible first line, so that no room is left below the text. */
export function pageTopMax(page: Page, size: Size): number {
  return Math.max(0, page.lines.length - pageRows(page, size));
}

/** The page from line `top` on. The last line is `status`, or describes the keys. */
export function pageFrame(page: Page, size: Size, top: number, status?: Line): readonly Line[] {
  const { lines, legend, keys } = page;
  const shown = lines.slice(top, top + pageRows(page, size));
  const isWhole = shown.length === lines.length;
  const place = isWhole ? '' : `${top + 1}-${top + shown.length} of ${lines.length}`;
  const words = isWhole ? keys.back : `${keys.scroll}, ${keys.back}`;
  return [...shown, ...legend, status ?? justified(line(words, 'dim'), place, size.columns)];
}

/** The new first line after a key; undefined if the key does not scroll. */
export function pageTopAfter(page: Page, size: Size, top: number, key: Key): number | undefined {
  const last = pageTopMax(page, size);
  const screenful = Math.max(1, pageRows(page, size) - 1);
  const to = (line: number) => Math.max(0, Math.min(line, last));
  switch (key.type === 'text' ? key.character : key.type) {
    case 'j':
    case 'down':
      return to(top + 1);
    case 'k':
    case 'up':
      return to(top - 1);
    case ' ':
    case 'page-down':
      return to(top + screenful);
    case 'b':
    case 'page-up':
      return to(top - screenful);
    case 'g':
    case 'home':
      return to(0);
    case 'G':
    case 'end':
      return to(last);
    default:
      return undefined;
  }
}

/** The number of visible lines. The last line of the screen stays empty. */
function pageRows({ legend }: Page, { rows }: Size): number {
  return Math.max(1, rows - 2 - legend.length);
}
