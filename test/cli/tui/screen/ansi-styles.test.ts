import { expect, it } from 'vitest';
import { STYLE_CODES } from '../../../../src/cli/tui/screen/ansi-styles.ts';

type Rgb = readonly number[];

const BLACK = [0, 0, 0];
const WHITE = [255, 255, 255];
/** The backgrounds of Solarized have less contrast with any colour. */
const SOLARIZED = { dark: [0x00, 0x2b, 0x36], light: [0xfd, 0xf6, 0xe3] };

/** The brightness of each step in the cube of 6x6x6 colours. */
const CUBE_STEPS = [0, 95, 135, 175, 215, 255];

it('has colours that are legible on black and on white, whatever the first 16 colours of the terminal are', () => {
  for (const [style, codes] of Object.entries(STYLE_CODES)) {
    const ground = colourIn(codes, 48);
    const ink = colourIn(codes, 38);
    if (ink === undefined) continue;
    for (const [background, least] of [
      [BLACK, 3.5],
      [WHITE, 3.5],
      [SOLARIZED.dark, 3],
      [SOLARIZED.light, 3],
    ] as const)
      expect(contrast(ink, ground ?? background), `${style} on ${background}`).toBeGreaterThan(least);
  }
});

/** The colour of the text (38) or behind it (48). The first 16 are refused, because themes change them. */
function colourIn(codes: readonly (readonly [on: string, off: string])[], kind: 38 | 48): Rgb | undefined {
  const sets = codes.map(([on]) => on).filter((on) => !/^[1-9]$/.test(on));
  for (const on of sets) expect(on).toMatch(/^[34]8;5;(1[6-9]|[2-9]\d|\d{3})$/);
  const number = sets.find((on) => on.startsWith(`${kind};`))?.split(';')[2];
  return number === undefined ? undefined : rgbOf(Number(number));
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
