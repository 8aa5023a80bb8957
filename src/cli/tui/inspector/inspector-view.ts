import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import type { SelectionLabel } from '../../../inspect/entry/selection.ts';
import { pluralizeNoun } from '../../../lib/text/counted.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { helpPage } from '../screen/help-view.ts';
import { KEY_HELP } from '../screen/keys.ts';
import { EMPTY_LINE, filled, justified, type Line, line, span } from '../screen/line.ts';
import { type Page, pageFrame } from '../screen/page-view.ts';
import { SIZE_MIN, type Size } from '../screen/size.ts';
import { textWidth, wrapWords } from '../screen/width.ts';
import {
  areRowsKnown,
  type Drawn,
  type InspectorState,
  layoutOf,
  type RunningSearch,
} from './inspector-state.ts';
import { listLines } from './list-view.ts';
import { lowerPart } from './lower-view.ts';
import { promptLine } from './prompt-line.ts';
import type { InspectorData } from './screen-content.ts';

/** The width of the bar beside the list, with a gap: it is a map of the whole log, and not about the rows beside it. */
const BAR_COLUMNS = 3;
const NO_BAR = span(' '.repeat(BAR_COLUMNS));
const NOTE_INDENT = '  ';

/** The lines of the screen. The last one stays empty, because a full screen flickers. */
export function frameOf(state: InspectorState, shown: InspectorData): readonly Line[] {
  const { size } = state;
  const lineCount = Math.max(1, size.rows - 1);
  const layout = layoutOf(state);
  if (layout.isTiny)
    return filled([line(`${SIZE_MIN.columns}x${SIZE_MIN.rows} at least; q quits`)], lineCount, size.columns);
  if (state.helpTop !== undefined)
    return filled(pageFrame(inspectorHelp(size), size, state.helpTop), lineCount, size.columns);
  const lines = [titleLine(state, shown)];
  const { log } = shown;
  if (layout.pane !== 'detail') {
    const bar = sideBar(state, log, layout.listRows);
    const [heading = EMPTY_LINE, ...listed] = listLines(state, log, shown.contents, layout.listRows);
    const rows = withNoMatch(listed, state, shown);
    lines.push([NO_BAR, ...heading], ...rows.map((row, i) => [...(bar[i] ?? [NO_BAR]), ...row]));
  }
  if (layout.pane !== 'list') {
    const { heading, lines: lower } = lowerPart(state, shown);
    lines.push(heading, ...lower);
    if (layout.pane === 'detail') lines.push(EMPTY_LINE);
  }
  lines.push(statusLine(state, shown));
  return filled(lines, lineCount, size.columns);
}

/** What the keys need to know of the screen. */
export function drawnOn(state: InspectorState, shown: InspectorData): Drawn {
  const { lineCount: detailLines, form } = lowerPart(state, shown);
  const entries = shown.contents.filter((content) => content.type === 'entry');
  return {
    detailLines,
    form,
    commandColumns: Math.max(0, ...entries.map(({ preview }) => textWidth(preview))),
    hasTimes: state.drawn.hasTimes || entries.some(({ timeMs }) => timeMs !== undefined),
  };
}

export function inspectorHelp(size: Size): Page {
  return helpPage(KEY_HELP, [line('map: █ selected, ! damage, ░▒ terms', 'dim')], size);
}

/** Explains an empty list below its last row, if there is room. */
function withNoMatch(rows: readonly Line[], state: InspectorState, shown: InspectorData): readonly Line[] {
  const columns = state.size.columns - NOTE_INDENT.length - BAR_COLUMNS;
  const notes = noMatchLines(state, shown, columns);
  const first = shown.log.rowCount - state.top;
  return rows.map((row, i) => {
    const note = notes[i - first];
    return note === undefined ? row : [span(NOTE_INDENT), ...note];
  });
}

function titleLine(state: InspectorState, { log, name, filter }: InspectorData): Line {
  const damages = log.damageCount === 0 ? 'no damage' : longCount(log.damageCount, 'damage', 'damages');
  const soFar = areRowsKnown(state) && state.filter?.isStopped !== true ? '' : ' so far';
  const chosen = chosenWords(state, filter).map((words) => span(`  ${words}`, 'note'));
  const counts = `${entriesWords(state, log, filter)}, ${damages}${soFar}`;
  return justified([span(name, 'bold'), ...chosen], counts, state.size.columns);
}

/** What leaves out rows: the flags, and the filter that the user has typed. */
function chosenWords({ filter }: InspectorState, selection: SelectionLabel | undefined): readonly string[] {
  return [selection?.words, filter && `&${escapeControlCharacters(filter.pattern)}`].filter(
    (words) => words !== undefined,
  );
}

/** A prompt, a message, a failure, or the position; on the right what is going on. */
function statusLine(state: InspectorState, { log }: InspectorData): Line {
  const { prompt, message, failure, size } = state;
  const activity = activityOf(state).join(', ');
  if (prompt !== undefined) return promptLine(prompt, size.columns);
  if (message !== undefined) {
    const hasRoom = textWidth(message) + 1 + activity.length <= size.columns;
    return justified(line(message, 'note'), hasRoom ? activity : '', size.columns);
  }
  if (failure !== undefined) return justified(line(failure, 'fatal'), activity, size.columns);
  const row = log.rowCount === 0 ? 0 : state.cursor + 1;
  const where = `row ${row.toLocaleString('en')} of ${log.rowCount.toLocaleString('en')}`;
  return justified([span(where), span('   ? help   q quit', 'dim')], activity, size.columns);
}

function activityOf({ progress, search, filter, isFollowing, awaited }: InspectorState): readonly string[] {
  const target = typeof awaited === 'bigint' ? `index ${awaited}` : `the ${awaited}`;
  return [
    search === undefined ? '' : searchWords(search),
    awaited === undefined ? '' : `going to ${target} (Esc stops)`,
    filter?.done === undefined
      ? ''
      : `${filter.isStopped ? 'filter stopped at' : 'filtering'} ${percent(filter.done, 1)}`,
    progress === undefined ? '' : `indexing ${percent(progress.doneBytes, progress.totalBytes)}`,
    isFollowing ? 'following' : '',
  ].filter((text) => text !== '');
}

function searchWords(search: RunningSearch): string {
  if ('time' in search) return `going to ${search.time} (Esc stops)`;
  return `searching /${search.pattern}/ at row ${search.atRow.toLocaleString('en')}`;
}

function percent(done: number, total: number): string {
  return `${total === 0 ? 0 : Math.min(100, Math.floor((100 * done) / total))}%`;
}

/** `12 entries`, or `3 of 12 entries` if some are left out. */
function entriesWords(
  { filter }: InspectorState,
  { entryCount, readCount }: RowLookup,
  selection: SelectionLabel | undefined,
): string {
  if (filter === undefined && selection === undefined) return longCount(entryCount, 'entry', 'entries');
  const read = filter === undefined && selection?.isRange === true ? ' read' : '';
  return `${entryCount.toLocaleString('en')} of ${longCount(readCount, 'entry', 'entries')}${read}`;
}

/** A count with thousands separators, and its noun. */
function longCount(count: number, one: string, many: string): string {
  return `${count.toLocaleString('en')} ${pluralizeNoun(count, one, many)}`;
}

/** Explains that nothing matches; empty if something does, or if nothing was chosen. */
function noMatchLines(
  state: InspectorState,
  { log, filter: selection }: InspectorData,
  columns: number,
): readonly Line[] {
  const words = chosenWords(state, selection);
  if (words.length === 0 || log.entryCount > 0 || !areRowsKnown(state)) return [];
  const isTyped = state.filter !== undefined;
  const read = !isTyped && selection?.isRange === true ? ' that were read' : '';
  const what = `0 of ${longCount(log.readCount, 'entry', 'entries')}${read} match: ${words.join(' ')}`;
  const way = isTyped ? 'press & and Enter.' : 'quit (q) and start again without these flags.';
  return [what, `To see all entries, ${way}`].flatMap((text) =>
    wrapWords(text, columns).map((piece) => line(piece, 'note')),
  );
}

/** The shade changes with the term. */
const SHADES = ['░', '▒'] as const;

/**
 * A bar for the whole log. It shows the selected row, the visible part, damage and changes of the term. If the whole
 * log is visible, each line stands for the row beside it.
 */
function sideBar(state: InspectorState, log: RowLookup, lines: number): readonly Line[] {
  const { rowCount } = log;
  const isBesideRows = state.top === 0 && rowCount <= lines;
  const scale = isBesideRows ? lines : rowCount;
  const shown = { from: state.top, to: Math.min(rowCount, state.top + lines) };
  let shade = 0;
  let previousTerm: bigint | undefined;
  return Array.from({ length: lines }, (_, i) => {
    const from = Math.floor((i * scale) / lines);
    const to = Math.max(from + 1, Math.floor(((i + 1) * scale) / lines));
    if (from >= rowCount) return [NO_BAR];
    const term = log.getTerm(to - 1);
    if (term !== previousTerm && previousTerm !== undefined) shade = 1 - shade;
    previousTerm = term;
    const isHere = from < shown.to && to > shown.from;
    const thumb =
      state.cursor >= from && state.cursor < to ? span('█', 'bold') : span(isHere ? '│' : ' ', 'dim');
    const mark = log.hasDamage(from, to) ? span('!', 'fatal') : span(SHADES[shade] ?? ' ', 'term');
    return [thumb, mark, span(' ')];
  });
}
