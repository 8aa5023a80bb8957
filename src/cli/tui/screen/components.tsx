// The building blocks of the full-screen views. Ink computes their sizes and positions, and draws their borders.

import { Box, type BoxProps, type DOMElement, measureElement, Transform } from 'ink';
import { createContext, type ReactNode, useContext, useRef } from 'react';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { BORDERS, toAnsiText } from './ansi-styles.ts';
import {
  isTooSmall,
  type Line,
  line,
  measureLine,
  span,
  type TerminalSize,
  TOO_SMALL_LINE,
  truncateLine,
} from './line.ts';
import { measurePage, type PageText } from './page-view.ts';

/** Prepared lines, or a function that prepares them for the space that the layout provides. */
type Content = readonly Line[] | ((size: TerminalSize) => readonly Line[]);

/** The height of the screen, which is the most lines that any box can need. */
const ScreenRows = createContext(0);

interface ScreenProps {
  readonly size: TerminalSize;
  /** The last row: keys, a prompt or a message. */
  readonly status: Line;
  readonly statusRight?: Line | undefined;
  readonly children?: ReactNode;
}

/** Fills the terminal with its children, from top to bottom, and a status bar. */
export function Screen({ size, status, statusRight = [], children }: ScreenProps): ReactNode {
  if (isTooSmall(size)) return <Rows height={size.rows}>{[TOO_SMALL_LINE]}</Rows>;
  return (
    <Box width={size.columns} height={size.rows} flexDirection="column">
      <Box height={size.rows - 1} flexDirection="column">
        <ScreenRows value={size.rows}>{children}</ScreenRows>
      </Box>
      <Box columnGap={statusRight.length === 0 ? 0 : 1}>
        <Rows flexGrow={1} height={1}>
          {[status]}
        </Rows>
        {statusRight.length > 0 && <Rows width={measureLine(statusRight)}>{[statusRight]}</Rows>}
      </Box>
    </Box>
  );
}

interface PanelProps extends BoxProps {
  readonly title: Line;
  readonly titleRight?: Line | undefined;
  /** Text in the bottom border, such as a legend. */
  readonly footer?: Line | undefined;
  /** A rule that replaces the bottom border below the content, such as a time axis. */
  readonly axis?: string;
  readonly tone?: keyof typeof BORDERS | undefined;
  readonly children: Content;
}

/** A titled frame, which takes 2 rows and 4 columns. Without `height` or `width`, it shares the space that is left. */
export function Panel({ title, titleRight, footer, axis, tone = 'dim', children, ...box }: PanelProps): ReactNode {
  const isFixed = box.height !== undefined || box.width !== undefined;
  const share = isFixed ? { flexShrink: 0 } : { flexGrow: 1, flexBasis: 0 };
  // One `Rows` covers the top and bottom border too, because the time of a frame grows with the number of boxes.
  const renderInside = ({ columns, rows }: TerminalSize): readonly Line[] => {
    const size = { columns: columns - 2, rows: Math.max(0, rows - 2) };
    const body = typeof children === 'function' ? children(size) : children;
    const right = addMargins(titleRight, columns);
    const left = addMargins(title, columns - measureLine(right));
    const rule = span('─'.repeat(Math.max(0, columns - measureLine([...left, ...right]))), tone);
    return [
      [...left, rule, ...right],
      ...Array.from({ length: size.rows }, (_, i) => [
        span(' '),
        ...truncateLine(escapeSpans(body[i] ?? []), size.columns),
      ]),
      axis === undefined ? addMargins(footer, columns) : line(`─${axis}`, tone),
    ];
  };
  return (
    <Box borderStyle={BORDERS[tone]} {...share} {...box}>
      <Rows flexGrow={1} marginY={-1}>
        {renderInside}
      </Rows>
    </Box>
  );
}

/** A panel in the middle of the screen. It covers the children of `Screen` that come before it. */
export function Dialog({ children, ...panel }: PanelProps & { readonly children: readonly Line[] }): ReactNode {
  const width = Math.max(...[panel.title, ...children].map(measureLine)) + 4;
  return (
    <Box position="absolute" width="100%" height="100%" alignItems="center" justifyContent="center">
      <Box width={width} height={children.length + 2}>
        <Rows position="absolute" width="100%" height="100%">
          {({ columns, rows }) => Array.from({ length: rows }, () => line(' '.repeat(columns)))}
        </Rows>
        <Panel tone="note" {...panel}>
          {children}
        </Panel>
      </Box>
    </Box>
  );
}

interface PageProps extends Pick<PanelProps, 'title'> {
  readonly page: PageText;
  readonly size: TerminalSize;
  /** The first visible line. */
  readonly top: number;
  /** Replaces the key hints. */
  readonly status?: Line | undefined;
  /** A dialog to show above the text. */
  readonly children?: ReactNode;
}

/** A screen with one scrolling text, such as the help. */
export function Page({ title, page: { lines, legend, keyHints }, size, top, status, children }: PageProps): ReactNode {
  const shown = lines.slice(top, top + measurePage(size).rows);
  const fits = shown.length === lines.length;
  const position = fits ? '' : `${top + 1}-${top + shown.length} of ${lines.length}`;
  return (
    <Screen size={size} status={status ?? line(fits ? keyHints.back : `${keyHints.scroll}, ${keyHints.back}`, 'dim')}>
      <Panel title={title} titleRight={line(position, 'dim')} footer={legend.flat()}>
        {shown}
      </Panel>
      {children}
    </Screen>
  );
}

/** Lines without a frame, cut to the size of their box. Without `flexGrow`, the box is as high as the lines. */
export function Rows({ children, ...box }: BoxProps & { readonly children: Content }): ReactNode {
  const ref = useRef<DOMElement>(null);
  const screenRows = useContext(ScreenRows);
  const isPrepared = typeof children !== 'function';
  let lines: readonly string[] | undefined;
  // Ink calls this after the layout, so the size of the box is known without a second render.
  const renderLine = (_: string, i: number): string => {
    lines ??= renderContent(children, measureElement(ref.current as DOMElement));
    return lines[i] ?? '';
  };
  // Ink gets placeholders to measure, because measuring text is slow, and Ink caches each measured text forever.
  return (
    <Box ref={ref} flexShrink={0} height={isPrepared && !box.flexGrow ? children.length : undefined} {...box}>
      <Box position="absolute">
        <Transform transform={renderLine}>{'\n'.repeat(isPrepared ? children.length : screenRows)}</Transform>
      </Box>
    </Box>
  );
}

function renderContent(content: Content, { width, height }: ReturnType<typeof measureElement>): readonly string[] {
  if (width <= 0 || height <= 0) return [];
  const lines = typeof content === 'function' ? content({ columns: width, rows: height }) : content;
  return lines.slice(0, height).map((each) => toAnsiText(truncateLine(escapeSpans(each), width)));
}

function addMargins(text: Line | undefined, columns: number): Line {
  const fitting = truncateLine(escapeSpans(text ?? []), columns - 2);
  return measureLine(fitting) === 0 ? [] : [span(' '), ...fitting, span(' ')];
}

/** Escapes control characters, so that text from a node or a log cannot move the cursor. */
function escapeSpans(spans: Line): Line {
  return spans.map(({ text, style }) => span(escapeControlCharacters(text), style));
}
