/** One line of a plot, with a value for each second. */
export interface Series {
  readonly name: string;
  readonly values: readonly (number | null)[];
}

export interface Plot {
  readonly title: string;
  readonly series: readonly Series[];
}

export interface Mark {
  /** In seconds. */
  readonly at: number;
  readonly text: string;
}

export const COLOURS: readonly string[] = ['#2f81f7', '#3fb950', '#db6d28'];
/** Readable on a white and on a black page. */
export const GREY = '#848d97';
const WIDTH = 860;
const LEFT = 60;
const PLOT_HEIGHT = 120;
const ROW_HEIGHT = PLOT_HEIGHT + 46;

/** Draws plots below each other over the same seconds, as an SVG. */
export function drawChart(title: string, plots: readonly Plot[], marks: readonly Mark[]): string {
  const seconds = Math.max(...plots.flatMap(({ series }) => series.map(({ values }) => values.length)));
  const x = (second: number): number => Math.round(LEFT + ((WIDTH - LEFT - 10) * second) / seconds);
  const height = plots.length * ROW_HEIGHT + 24;
  const rows = plots.map((plot, i) => drawPlot(plot, 30 + i * ROW_HEIGHT, x));
  const bottom = (plots.length - 1) * ROW_HEIGHT + 30 + PLOT_HEIGHT;
  const lines = marks.map(
    ({ at, text }, i) =>
      `<path d="M${x(at)} 30V${bottom}" stroke="${GREY}" stroke-dasharray="3"/>` +
      label(text, x(at) - 4, 44 + 14 * i, 'end'),
  );
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="system-ui, sans-serif" font-size="12" fill="none">`,
    `<title>${title}</title>`,
    ...rows,
    ...lines,
    label('0 s', LEFT, bottom + 16, 'start'),
    label(`${seconds} s`, WIDTH - 10, bottom + 16, 'end'),
    '</svg>\n',
  ].join('\n');
}

function drawPlot({ title, series }: Plot, top: number, x: (second: number) => number): string {
  const highest = niceCeiling(Math.max(...series.flatMap(({ values }) => values.map((value) => value ?? 0))));
  const y = (value: number): number => Math.round(10 * (top + PLOT_HEIGHT * (1 - value / highest))) / 10;
  const grid = [0, highest / 2, highest].map(
    (value) =>
      `<path d="M${LEFT} ${y(value)}H${WIDTH - 10}" stroke="${GREY}" stroke-opacity="0.3"/>` +
      label(String(value), LEFT - 6, y(value) + 4, 'end'),
  );
  const lines = series.map(({ values }, i) => {
    let isDown = true;
    const path = values.map((value, second) => {
      if (value === null) {
        isDown = true;
        return '';
      }
      const command = isDown ? 'M' : 'L';
      isDown = false;
      return `${command}${x(second)} ${y(value)}`;
    });
    return `<path d="${path.join('')}" stroke="${COLOURS[i]}" stroke-width="1.5"/>`;
  });
  const names =
    series.length === 1 ? [] : series.map(({ name }, i) => label(name, 220 + 110 * i, top - 10, 'start', COLOURS[i]));
  return [label(title, LEFT, top - 10, 'start'), ...names, ...grid, ...lines].join('\n');
}

export function label(
  text: string,
  x: number,
  y: number,
  anchor: 'start' | 'middle' | 'end',
  colour: string = GREY,
): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}" fill="${colour}">${text}</text>`;
}

/** 1, 2 or 5 times a power of ten. */
function niceCeiling(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return power * ([1, 2, 5, 10].find((factor) => factor * power >= value) ?? 10);
}
