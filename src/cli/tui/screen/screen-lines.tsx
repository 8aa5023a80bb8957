import { Box, render, Text } from 'ink';
import { createElement, type ReactNode, useSyncExternalStore } from 'react';

interface LineSource {
  readonly subscribe: (changed: () => void) => () => void;
  /** The lines with escape sequences. It must return the same array until a line changes. */
  readonly lines: () => readonly string[];
}

export interface Drawing {
  /** Stops drawing. */
  readonly end: () => void;
  /** Rejects if drawing fails. */
  readonly failed: Promise<unknown>;
}

/** Ink delays a frame that follows another one too soon. With a high limit, keys take effect at once. */
const FRAMES_PER_SECOND_MAX = 250;

/** Draws the lines of a source with Ink, again after each change. */
export function drawLines(source: LineSource, output: NodeJS.WriteStream): Drawing {
  const ink = render(<ScreenLines source={source} />, {
    stdout: output,
    exitOnCtrlC: false,
    patchConsole: false,
    incrementalRendering: true,
    maxFps: FRAMES_PER_SECOND_MAX,
  });
  return { end: () => ink.unmount(), failed: ink.waitUntilExit() };
}

function ScreenLines({ source }: { readonly source: LineSource }): ReactNode {
  const lines = useSyncExternalStore(source.subscribe, source.lines);
  return createElement(Box, { flexDirection: 'column' }, ...lines.map(screenLine));
}

/** An empty line gets a space, because Ink gives empty text no height. */
function screenLine(text: string): ReactNode {
  return createElement(Text, { wrap: 'truncate' }, text === '' ? ' ' : text);
}
