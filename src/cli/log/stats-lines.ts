// Text output of `raft log stats`.

import { formatTextPreview, PREVIEW_CHARACTERS_MAX } from '../../inspect/log/entry/preview.ts';
import type { DiskUsageReport } from '../../inspect/log/log-source.ts';
import { qualifyKey } from '../../inspect/model/foreign-entry.ts';
import type { KeyUsage, UsageGroup } from '../../inspect/model/key-usage.ts';
import type { Tally } from '../../inspect/model/tally.ts';
import type { GroupStats, KeyStats, LogStats, PrefixStats } from '../../inspect/tools/report/stats.ts';
import { sum } from '../../lib/math.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { pluralize, pluralizeNoun } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { advice } from '../io/advice.ts';
import { fitToWidth, type Output } from '../io/output.ts';
import { hanging, paragraph } from '../io/paragraph.ts';
import { span } from '../tui/screen/line.ts';
import { measureText } from '../tui/screen/text-width.ts';
import { formatFactName } from './log-lines.ts';

const BAR_WIDTH = 30;
const BAR_WIDTH_MIN = 5;
/** Characters that fill 0/8 to 7/8 of a cell. */
const PARTIAL_BLOCKS = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'];

/** Longer lists are truncated. `--json` prints them in full. */
const SHOWN_BARS_MAX = 20;

const SHOWN_KEYS_MAX = 10;
const SHOWN_CLIENTS_MAX = 3;

/** One line of a bar chart: a group of entries with their count and size. */
interface Bar extends Tally {
  readonly label: string;
  readonly note?: string;
}

/** `terminalWidth` is undefined if the output is not a terminal. */
export function renderLogStats(stats: LogStats, terminalWidth?: number): Output {
  const { log, segments, entries, bytes, problems, first, last } = stats;
  // `prefixClientBytesMissedMax` bounds how far a client's byte count within a key prefix may be too low.
  const areClientCountsExact = stats.prefixClientBytesMissedMax === 0;
  const files = segments === 1 ? 'one file' : `${segments} files`;
  const range = first === null || last === null ? '' : `, index ${first.index} to ${last.index}`;
  const heading = `${log}: ${pluralize(entries, 'entry', 'entries')}, ${formatBytes(bytes, 'binary')} in ${files}${range}`;
  const damage = `${pluralize(problems, 'damaged range')}: ${suggest('log verify', [log])}`;
  return [
    hanging(4, heading),
    problems === 0 ? undefined : advice(damage),
    renderChart('by kind', listKindBars(stats)),
    renderChart('by message type', stats.messageTypes.map(toGroupBar)),
    renderChart('by job', stats.jobs.map(toGroupBar)),
    renderChart('by operation', stats.operations.map(toGroupBar)),
    renderChart(
      `by key prefix${areClientCountsExact ? '' : ' (counts per client are lower bounds)'}`,
      stats.prefixes.map(toPrefixBar),
    ),
    // If no client has a name, this chart would only repeat the total.
    renderChart('by client', stats.clients.some(({ name }) => name !== '') ? stats.clients.map(toClientBar) : []),
    renderKeyStats('busiest keys', stats.keys, stats),
    renderKeyStats('keys that grew most', stats.growingKeys, stats),
    renderChart(
      'by term',
      stats.terms.map((term) => ({ label: term.term, ...term, note: `index ${term.firstIndex} to ${term.lastIndex}` })),
    ),
    renderChart(
      'by command size, in bytes',
      stats.sizes.map((size) => ({ label: `${size.from} to ${size.to}`, ...size })),
    ),
    renderLargestCommands(stats, terminalWidth),
  ];
}

function renderSection(title: string, lines: Output): Output {
  return ['', paragraph(span(title, 'dim')), lines];
}

/** Renders what fills a backup of Consul, Nomad or Vault. */
export function renderBackupStats(file: string, index: bigint, groups: readonly GroupStats[]): Output {
  const size = formatBytes(sum(groups.map(({ bytes }) => bytes)), 'binary');
  const heading = `${file}: the state after index ${index}, ${size} uncompressed`;
  return [hanging(4, heading), renderChart('by type or key prefix', groups.map(toGroupBar), groups.length)];
}

function listKindBars({ kinds }: LogStats): readonly Bar[] {
  const bars = new Map<string, Bar>();
  for (const { kind, entries, bytes } of kinds) {
    // A session only protects a command against retries, so both count as commands.
    const label = kind === 'session' ? 'command' : kind;
    const other = bars.get(label) ?? { entries: 0, bytes: 0 };
    bars.set(label, { label, entries: entries + other.entries, bytes: bytes + other.bytes });
  }
  return [...bars.values()].sort((a, b) => b.bytes - a.bytes);
}

/** Returns the bar of a group. A null `name` stands for all groups that are not listed separately. */
function toGroupBar({ name, ...tally }: GroupStats): Bar {
  return { label: name === null ? '(others)' : name === '' ? '(none)' : escapeControlCharacters(name), ...tally };
}

function toClientBar(client: GroupStats): Bar {
  return client.name === '' ? { ...client, label: '(unknown)' } : toGroupBar(client);
}

function toPrefixBar({ clients, ...prefix }: PrefixStats): Bar {
  if (clients.length === 0) return toGroupBar(prefix);
  const names = clients
    .slice(0, SHOWN_CLIENTS_MAX)
    .map(({ name, entries }) => `${escapeControlCharacters(name ?? '')} ${entries}`);
  return { ...toGroupBar(prefix), note: [...names, ...(clients.length > names.length ? ['…'] : [])].join(', ') };
}

/** Renders a table of keys. Each key's byte count may be up to `keyBytesMissedMax` too low. */
function renderKeyStats(
  title: string,
  keys: readonly KeyStats[],
  { keyBytesMissedMax }: Pick<LogStats, 'keyBytesMissedMax'>,
): Output {
  if (keys.length === 0) return undefined;
  const undercountNote =
    keyBytesMissedMax === 0 ? '' : ` (sizes may be up to ${formatBytes(keyBytesMissedMax, 'binary')} too low)`;
  const shown = keys
    .slice(0, SHOWN_KEYS_MAX)
    .map((key) => ({ ...key, label: escapeControlCharacters(qualifyKey(key)) }));
  const labelWidth = Math.max(...shown.map(({ label }) => measureText(label)));
  const countWidth = Math.max(...shown.map(({ entries }) => String(entries).length));
  const lines = shown.map(({ label, entries, bytes, firstValueBytes, lastValueBytes }) => {
    const writes = `${String(entries).padStart(countWidth)} ${pluralizeNoun(entries, 'write').padEnd('writes'.length)}`;
    const [firstSize, lastSize] = [firstValueBytes, lastValueBytes].map((valueBytes) =>
      formatBytes(valueBytes ?? 0, 'binary'),
    );
    const valueSizeText =
      firstValueBytes === null ? '' : `  value ${firstSize === lastSize ? firstSize : `${firstSize} -> ${lastSize}`}`;
    return [
      `  ${padToWidth(label, labelWidth)}`,
      `  ${writes}  ${formatBytes(bytes, 'binary').padStart(9)}${valueSizeText}`,
    ] as const;
  });
  return renderSection(
    `${title}${undercountNote}`,
    fitToWidth((columns) => joinOrFold(lines, columns)),
  );
}

/** Renders what takes up the space in a file, and how to free each part. */
export function renderSpaceReport({ file, isExact, parts, contents }: DiskUsageReport): Output {
  const shown = parts.filter(({ bytes }) => bytes > 0);
  const width = Math.max(...shown.map(({ name }) => formatFactName(name).length));
  const lines = shown.map(({ name, bytes, freedBy }) => {
    const row = `  ${formatFactName(name).padEnd(width)}  ${formatBytes(bytes, 'binary').padStart(9)}`;
    return freedBy === undefined ? row : [row, advice(`    ${freedBy}`)];
  });
  const heading = `disk usage of ${file}${isExact ? '' : ' (estimated: the file is in use or damaged)'}`;
  return [hanging(4, heading), lines, contents && renderKeyUsage(contents)];
}

function renderKeyUsage({ prefixes, namespaces, keys, programs, keyBytesMissedMax }: KeyUsage): Output {
  const totalBytes = sum(prefixes.map(({ currentBytes, oldBytes }) => currentBytes + oldBytes));
  const formatRow = (numbers: readonly string[], label: string) =>
    [numbers.map((text) => text.padStart(11)).join(''), `  ${label}`] as const;
  const renderTable = (title: string, groups: readonly UsageGroup[], unnamed = '(none)') => {
    // If no group has a name, the table would only repeat the total.
    if (groups.every(({ name }) => name === '')) return [];
    const rows = groups.slice(0, SHOWN_KEYS_MAX).map(({ name, revisions, currentBytes, oldBytes }) => {
      const share = `${Math.round((100 * (currentBytes + oldBytes)) / totalBytes)}%`;
      const numbers = [formatBytes(currentBytes, 'binary'), formatBytes(oldBytes, 'binary'), String(revisions), share];
      return formatRow(numbers, name === '' ? unnamed : escapeControlCharacters(name ?? '(others)'));
    });
    const more = groups.length > rows.length ? ['  add --json to see more'] : [];
    const head = formatRow(['current', 'old', 'revisions', 'share'], title);
    return ['', fitToWidth((columns) => [head, ...rows].map((row) => joinOrFold([row], columns))), ...more];
  };
  const missed = ` (sizes may be up to ${formatBytes(keyBytesMissedMax, 'binary')} too low)`;
  return [
    ...renderTable('resource or key prefix', prefixes),
    ...renderTable('namespace', namespaces),
    ...renderTable(`key${keyBytesMissedMax === 0 ? '' : missed}`, keys),
    ...renderTable('written by', programs, '(unknown)'),
  ];
}

/** Renders a bar chart whose bar lengths are proportional to bytes. */
function renderChart(title: string, bars: readonly Bar[], barsMax = SHOWN_BARS_MAX): Output {
  if (bars.length === 0) return undefined;
  const shown = bars.slice(0, barsMax);
  const labelWidth = Math.max(...shown.map(({ label }) => measureText(label)));
  const totalBytes = sum(bars.map(({ bytes }) => bytes));
  const largestBytes = Math.max(...bars.map(({ bytes }) => bytes));
  const countWidth = Math.max(...shown.map(({ entries }) => String(entries).length));
  const nounWidth = Math.max(...shown.map(({ entries }) => pluralizeNoun(entries, 'entry', 'entries').length));
  const rows = shown.map(({ label, entries, bytes, note }) => {
    const share = `${Math.round((100 * bytes) / totalBytes)}%`.padStart(4);
    const noun = pluralizeNoun(entries, 'entry', 'entries').padEnd(nounWidth);
    const numbers = `${String(entries).padStart(countWidth)} ${noun}  ${formatBytes(bytes, 'binary').padStart(9)} ${share}`;
    return { label: `  ${padToWidth(label, labelWidth)}`, numbers, bytes, note: note === undefined ? '' : `  ${note}` };
  });
  const textWidth = Math.max(...rows.map(({ label, numbers, note }) => measureText(`${label}  ${numbers}  ${note}`)));
  const chart = fitToWidth((columns) => {
    const barWidth = Math.max(BAR_WIDTH_MIN, Math.min(BAR_WIDTH, columns - textWidth));
    const lines = rows.map(
      ({ label, numbers, bytes, note }) =>
        [label, `  ${numbers}  ${formatBar(bytes / largestBytes, barWidth)}${note}`.trimEnd()] as const,
    );
    return joinOrFold(lines, columns);
  });
  const omittedCount = bars.length - shown.length;
  return renderSection(title, [
    chart,
    omittedCount > 0 ? `  and ${omittedCount} more: add --json to see all` : undefined,
  ]);
}

/** Joins the two halves of each row. If any row would be too wide, all get two lines, so that they stay aligned. */
function joinOrFold(rows: readonly (readonly [string, string])[], columns: number): readonly string[] {
  const lines = rows.map((halves) => halves.join(''));
  if (lines.every((line) => measureText(line) <= columns)) return lines;
  return rows.flatMap(([first, second]) => [first.trimEnd(), `  ${second}`]);
}

function renderLargestCommands({ largest }: LogStats, terminalWidth: number | undefined): Output {
  if (largest.length === 0) return undefined;
  const lines = largest.map(({ index, term, kind, size, preview }) => {
    const bytes = `${String(size).padStart(8)} ${pluralizeNoun(size, 'byte').padEnd('bytes'.length)}`;
    const prefix = `  ${bytes}  index ${index}, term ${term}  `;
    // Some terminals report a width of 0.
    const hasWidth = terminalWidth !== undefined && terminalWidth > 0;
    const previewWidth = hasWidth ? Math.max(1, terminalWidth - prefix.length) : PREVIEW_CHARACTERS_MAX;
    return `${prefix}${formatTextPreview(preview || kind, previewWidth)}`.trimEnd();
  });
  return renderSection('largest commands', lines);
}

function padToWidth(text: string, columns: number): string {
  return text + ' '.repeat(columns - measureText(text));
}

function formatBar(fraction: number, width: number): string {
  const eighths = Math.max(1, Math.round(fraction * width * 8));
  return ('█'.repeat(Math.floor(eighths / 8)) + (PARTIAL_BLOCKS[eighths % 8] ?? '')).padEnd(width);
}
