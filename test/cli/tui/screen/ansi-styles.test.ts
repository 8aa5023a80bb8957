import { afterEach, describe, expect, it, vi } from 'vitest';
import type * as AnsiStyles from '../../../../src/cli/tui/screen/ansi-styles.ts';

type Rgb = readonly number[];

const BLACK = [0, 0, 0];
const WHITE = [255, 255, 255];
/** The backgrounds of Solarized have less contrast with any colour. */
const SOLARIZED = { dark: [0x00, 0x2b, 0x36], light: [0xfd, 0xf6, 0xe3] };

/** The brightness of each step in the cube of 6x6x6 colours. */
const CUBE_STEPS = [0, 95, 135, 175, 215, 255];

const EDITOR_GREY = [0x1e, 0x1e, 0x1e];

/** The styles in orange, green and cyan. None of these among the 256 colours reaches both limits. */
const NEED_TRUE_COLOUR = ['note', 'caution', 'command', 'size', 'index', 'healthy', 'added', 'term'];

afterEach(() => void vi.unstubAllEnvs());

describe.each(['', 'truecolor'])('with COLORTERM=%s', (colorTerm) => {
  it('has colours that are legible on black and on white, whatever the first 16 colours of the terminal are', async () => {
    for (const { style, ink, ground } of await listColours(colorTerm))
      for (const [background, least] of [
        [BLACK, 3.5],
        [WHITE, 3.5],
        [SOLARIZED.dark, 3],
        [SOLARIZED.light, 3],
      ] as const)
        expect(contrast(ink, ground ?? background), `${style} on ${background}`).toBeGreaterThan(least);
  });

  it('has text with a contrast of 4.5 on dark backgrounds', async () => {
    for (const { style, ink, ground } of await listColours(colorTerm)) {
      // These colour only the dots of charts.
      if (/^(rate|latency)-/.test(style)) continue;
      const least = colorTerm === '' && NEED_TRUE_COLOUR.includes(style) ? 3.9 : 4.5;
      expect(contrast(ink, ground ?? BLACK), style).toBeGreaterThan(4.5);
      expect(contrast(ink, ground ?? EDITOR_GREY), style).toBeGreaterThan(least);
    }
  });
});

async function listColours(colorTerm: string) {
  vi.stubEnv('COLORTERM', colorTerm);
  // The query loads another copy of the module, which reads the variable anew.
  const path = `../../../../src/cli/tui/screen/ansi-styles.ts?colours=${colorTerm || 256}`;
  const { STYLE_CODES }: typeof AnsiStyles = await import(path);
  return Object.entries(STYLE_CODES).flatMap(([style, codes]) => {
    const sets = codes.map(([on]) => on).filter((on) => !/^[1-9]$/.test(on));
    // The first 16 colours are refused, because themes change them.
    for (const on of sets.filter((each) => colorTerm === '' || !each.startsWith('38;2;')))
      expect(on).toMatch(/^[34]8;5;(1[6-9]|[2-9]\d|\d{3})$/);
    const ink = colourIn(sets, 38);
    return ink === undefined ? [] : [{ style, ink, ground: colourIn(sets, 48) }];
  });
}

/** The colour of the text (38) or behind it (48). */
function colourIn(sets: readonly string[], kind: 38 | 48): Rgb | undefined {
  const [, mode, ...values] = sets.find((on) => on.startsWith(`${kind};`))?.split(';') ?? [];
  if (mode === undefined) return undefined;
  return mode === '2' ? values.map(Number) : rgbOf(Number(values[0]));
}

function rgbOf(colour: number): Rgb {
  if (colour >= 232) return Array.from({ length: 3 }, () => 8 + 10 * (colour - 232));
  return [36, 6, 1].map((weight) => CUBE_STEPS[Math.floor((colour - 16) / weight) % 6] ?? 0);
}

/** From 1 to 21, as in the Web Content Accessibility Guidelines. */
function contrast(a: Rgb, b: Rgb): number {
  const [dark = 0, light = 0] = [luminance(a), luminance(b)].toSorted((x, y) => x - y);
  return (light + 0.05) / (dark + 0.05);
}

function luminance(rgb: Rgb): number {
  const [red = 0, green = 0, blue = 0] = rgb.map((value) =>
    value <= 10 ? value / 255 / 12.92 : ((value / 255 + 0.055) / 1.055) ** 2.4,
  );
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}
