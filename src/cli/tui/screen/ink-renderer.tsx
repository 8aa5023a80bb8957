import { Box, render, Text } from 'ink';
import { createElement, type ReactNode, useSyncExternalStore } from 'react';

interface LineSource {
  readonly subscribe: (listener: () => void) => () => void;
  /** Returns the lines, with escape sequences. It must return the same array until a line changes. */
  readonly getLines: () => readonly string[];
}

export interface InkRenderer {
  readonly stop: () => void;
  /** Resolves when the renderer is stopped, and rejects if drawing fails. */
  readonly exited: Promise<unknown>;
}

/** Ink throttles frames to this rate. A high limit lets key presses take effect at once. */
const FRAMES_PER_SECOND_MAX = 250;

/** Draws the lines of `source` with Ink, and redraws them after each change. */
export function startInkRenderer(source: LineSource, output: NodeJS.WriteStream): InkRenderer {
  const ink = render(<ScreenLines source={source} />, {
    stdout: output,
    exitOnCtrlC: false,
    patchConsole: false,
    incrementalRendering: true,
    maxFps: FRAMES_PER_SECOND_MAX,
  });
  return { stop: () => ink.unmount(), exited: ink.waitUntilExit() };
}

function ScreenLines({ source }: { readonly source: LineSource }): ReactNode {
  const lines = useSyncExternalStore(source.subscribe, source.getLines);
  return createElement(Box, { flexDirection: 'column' }, ...lines.map(renderLine));
}

/** An empty line becomes a space, because Ink gives empty text no height. */
function renderLine(text: string): ReactNode {
  return createElement(Text, { wrap: 'truncate' }, text === '' ? ' ' : text);
}
