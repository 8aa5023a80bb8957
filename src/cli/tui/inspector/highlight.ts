import { type MatchRange, TimeLimitedPattern } from '../../../inspect/browse/pattern.ts';
import { RaftError } from '../../../lib/errors.ts';
import { type Line, type Span, span } from '../screen/line.ts';

/** In a frame, matches are not looked for any longer than this, in milliseconds. The search says what is wrong. */
const HIGHLIGHT_MS_MAX = 100;

/** The last pattern, because to prepare one takes as long as to draw a frame. */
let last: { readonly source: string; readonly pattern: TimeLimitedPattern } | undefined;

/** Lines in which the matches of a search stand out. */
export function highlighted(lines: readonly Line[], source: string | undefined): readonly Line[] {
  if (source === undefined || lines.length === 0) return lines;
  const texts = lines.map((spans) => spans.map(({ text }) => text).join(''));
  const ranges = rangesIn(texts, source);
  return lines.map((spans, i) => withMatches(spans, ranges[i] ?? []));
}

function rangesIn(texts: readonly string[], source: string): readonly (readonly MatchRange[])[] {
  try {
    if (last?.source !== source) last = { source, pattern: new TimeLimitedPattern(source) };
    return last.pattern.findRanges(texts, HIGHLIGHT_MS_MAX);
  } catch (error) {
    if (error instanceof RaftError) return [];
    throw error;
  }
}

function withMatches(spans: Line, ranges: readonly MatchRange[]): Line {
  if (ranges.length === 0) return spans;
  let start = 0;
  return spans.flatMap(({ text, style }) => {
    const pieces: Span[] = [];
    let done = 0;
    const inText = (place: number) => Math.min(Math.max(place - start, done), text.length);
    for (const [from, to] of ranges) {
      pieces.push(
        span(text.slice(done, inText(from)), style),
        span(text.slice(inText(from), inText(to)), 'match'),
      );
      done = inText(to);
    }
    start += text.length;
    return [...pieces, span(text.slice(done), style)].filter((piece) => piece.text !== '');
  });
}
