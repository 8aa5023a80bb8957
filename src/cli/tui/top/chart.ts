// Draws series of numbers as text. Zero gets the lowest mark and any positive value a higher one, so that an outage
// stands out. Unknown values get no mark.

import { HOUR_MS, MINUTE_MS, SECOND_MS } from '../../../lib/time.ts';
import type { TimeGrid } from '../../../operate/monitor/timeline/cells.ts';

type Series = readonly (number | null)[];

const BAR_GLYPHS = ' ▁▂▃▄▅▆▇█';

/** A Braille character has two columns of four dots. These bits fill 0 to 4 dots of a column, from the bottom. */
const LEFT_DOTS = [0, 0x40, 0x44, 0x46, 0x47];
const RIGHT_DOTS = [0, 0x80, 0xa0, 0xb0, 0xb8];
const DOTS_PER_ROW = 4;
const BRAILLE_BLANK = 0x2800;

/** The possible intervals between two ticks of a time axis. */
const TICK_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 21_600, 43_200, 86_400];
const TICK_COLUMNS_MIN = 10;

/** Renders one row with a bar for each value. */
export function renderSparkline(values: Series): string {
  return scaleValues(values, BAR_GLYPHS.length - 1)
    .map((height) => BAR_GLYPHS[height])
    .join('');
}

/** Renders an area chart, from its top row down. Each character shows two values. */
export function renderAreaChart(values: Series, rows: number): readonly string[] {
  const heights = scaleValues(values, rows * DOTS_PER_ROW);
  return Array.from({ length: rows }, (_, row) => {
    const dotsBelow = (rows - 1 - row) * DOTS_PER_ROW;
    const countDots = (i: number) => Math.max(0, Math.min((heights[i] ?? 0) - dotsBelow, DOTS_PER_ROW));
    let text = '';
    for (let i = 0; i < heights.length; i += 2) {
      const bits = (LEFT_DOTS[countDots(i)] ?? 0) | (RIGHT_DOTS[countDots(i + 1)] ?? 0);
      text += bits === 0 ? ' ' : String.fromCharCode(BRAILLE_BLANK + bits);
    }
    return text;
  });
}

/** Renders the times below a chart that fills the last `count` of `columns`, and ends now. Adds a right margin. */
export function renderTimeTicks({ cellMs, count }: Pick<TimeGrid, 'cellMs' | 'count'>, columns: number): string {
  const stepMs =
    SECOND_MS *
    (TICK_SECONDS.find((seconds) => seconds * SECOND_MS >= TICK_COLUMNS_MIN * cellMs) ?? Number.POSITIVE_INFINITY);
  let text = ' now ';
  for (let agoMs = stepMs; agoMs <= count * cellMs; agoMs += stepMs) {
    // Parts that are zero are left out, so that a time has the same label on every axis: `30s`, `1m30s`, `2m`.
    const [h, m, s] = [agoMs / HOUR_MS, (agoMs / MINUTE_MS) % 60, (agoMs / SECOND_MS) % 60].map(Math.floor);
    const label = ` -${h ? `${h}h` : ''}${m ? `${m}m` : ''}${s ? `${s}s` : ''} `;
    text = label + text.padStart(Math.round(agoMs / cellMs - label.length / 2) + 1, '─');
  }
  return text.padStart(columns + 1, '─');
}

/** Rounds the maximum up to 2, 4, 6, 8, 10, 20 and so on, so that the scale does not change every second. */
export function findAxisMax(values: Series): number {
  const value = Math.max(2, ...values.map((each) => each ?? 0));
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 4, 6, 8].find((step) => value <= step * power) ?? 10) * power;
}

function scaleValues(values: Series, heightMax: number): readonly number[] {
  const axisMax = findAxisMax(values);
  return values.map((value) => (value === null ? 0 : 1 + Math.ceil((value / axisMax) * (heightMax - 1))));
}
