import { COLOURS, GREY, label } from './chart.ts';

/** A bar for each label and series. */
export interface Bars {
  readonly title: string;
  readonly labels: readonly string[];
  readonly series: readonly { readonly name: string; readonly values: readonly number[] }[];
}

const WIDTH = 860;
const PLOT_HEIGHT = 150;
const TOP = 40;
const LEFT = 46;
const NAME_WIDTH = 110;

/** Draws plots beside each other, with one scale, as an SVG. */
export function drawBars(title: string, plots: readonly Bars[]): string {
  const longest = Math.max(...plots.flatMap(({ series }) => series.flatMap(({ values }) => values)));
  const step = 10 ** Math.floor(Math.log10(longest));
  const highest = Math.ceil(longest / step) * step;
  const y = (value: number): number => Math.round(TOP + PLOT_HEIGHT * (1 - value / highest));
  const plotWidth = (WIDTH - LEFT) / plots.length;
  const grid = [0, highest / 2, highest].map(
    (value) =>
      `<path d="M${LEFT} ${y(value)}H${WIDTH}" stroke="${GREY}" stroke-opacity="0.3"/>` +
      label(String(value), LEFT - 6, y(value) + 4, 'end'),
  );
  const names = (plots[0]?.series ?? []).map(({ name }, i, all) =>
    label(name, WIDTH - NAME_WIDTH * (all.length - i), 14, 'start', COLOURS[i]),
  );
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${TOP + PLOT_HEIGHT + 44}" font-family="system-ui, sans-serif" font-size="12">`,
    `<title>${title}</title>`,
    label(title, LEFT, 14, 'start'),
    ...names,
    ...grid,
    ...plots.map((plot, i) => drawPlot(plot, LEFT + 10 + i * plotWidth, plotWidth - 20, y)),
    '</svg>\n',
  ].join('\n');
}

function drawPlot({ title, labels, series }: Bars, left: number, width: number, y: (value: number) => number): string {
  const groupWidth = width / labels.length;
  const barWidth = Math.min(24, (groupWidth - 10) / series.length);
  const groups = labels.map((text, group) => {
    const middle = left + (group + 0.5) * groupWidth;
    const bars = series.map(({ values }, i) => {
      const value = values[group] ?? 0;
      const x = Math.round(middle + (i - series.length / 2) * barWidth);
      const height = y(0) - y(value);
      return `<rect x="${x}" y="${y(value)}" width="${Math.round(barWidth) - 1}" height="${height}" fill="${COLOURS[i]}"/>`;
    });
    return [...bars, label(text, Math.round(middle), y(0) + 16, 'middle')].join('');
  });
  return [...groups, label(title, Math.round(left + width / 2), y(0) + 34, 'middle')].join('\n');
}
