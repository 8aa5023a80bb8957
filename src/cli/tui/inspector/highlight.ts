import { type MatchRange, TimeLimitedPattern } from '../../../inspect/tools/browse/pattern.ts';
import { RaftError } from '../../../lib/errors.ts';
import { type Line, type Span, span } from '../screen/line.ts';

/** Time limit for finding the matches in one redraw. A timeout is silent: the search reports slow patterns. */
const HIGHLIGHT_TIMEOUT_MS = 100;

/** The most recent pattern, cached because compiling one takes as long as redrawing the screen. */
let cachedPattern: { readonly source: string; readonly pattern: TimeLimitedPattern } | undefined;

/** Highlights the matches of a regular expression. An invalid or slow pattern highlights nothing. */
export function highlightMatches(lines: readonly Line[], regexSource: string | undefined): readonly Line[] {
  if (regexSource === undefined || lines.length === 0) return lines;
  const texts = lines.map((spans) => spans.map(({ text }) => text).join(''));
  const ranges = findMatchRanges(texts, regexSource);
  return lines.map((spans, i) => applyMatchStyle(spans, ranges[i] ?? []));
}

function findMatchRanges(texts: readonly string[], source: string): readonly (readonly MatchRange[])[] {
  try {
    if (cachedPattern?.source !== source) cachedPattern = { source, pattern: new TimeLimitedPattern(source) };
    return cachedPattern.pattern.findMatchRanges(texts, HIGHLIGHT_TIMEOUT_MS);
  } catch (error) {
    if (error instanceof RaftError) return [];
    throw error;
  }
}

/** Splits the spans of a line so that the characters in `ranges` (offsets in the line) get the style `match`. */
function applyMatchStyle(spans: Line, ranges: readonly MatchRange[]): Line {
  if (ranges.length === 0) return spans;
  let spanStart = 0;
  return spans.flatMap(({ text, style }) => {
    const pieces: Span[] = [];
    let consumedLength = 0;
    const toSpanOffset = (lineOffset: number) =>
      Math.min(Math.max(lineOffset - spanStart, consumedLength), text.length);
    for (const [from, to] of ranges) {
      pieces.push(
        span(text.slice(consumedLength, toSpanOffset(from)), style),
        span(text.slice(toSpanOffset(from), toSpanOffset(to)), 'match'),
      );
      consumedLength = toSpanOffset(to);
    }
    spanStart += text.length;
    return [...pieces, span(text.slice(consumedLength), style)].filter((piece) => piece.text !== '');
  });
}
