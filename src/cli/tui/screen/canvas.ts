import { stripVTControlCharacters } from 'node:util';
import { renderToString } from 'ink';
import type { ReactElement } from 'react';
import { hasSignals } from '../../../lib/sys/platform/signals.ts';
import { getSurface } from '../../io/output.ts';
import { FullScreen, getTerminalSize } from './full-screen.ts';

/** Lays out an element with Ink, a terminal UI library, and returns the rows of the screen. */
export function renderRows(element: ReactElement, columns: number, { hasColor = false } = {}): readonly string[] {
  const rows = renderToString(element, { columns }).split('\n');
  return hasColor ? rows : rows.map((row) => stripVTControlCharacters(row).trimEnd());
}

/** Draws a full-screen view. Each frame is laid out from scratch, so components keep no state. */
export class Canvas {
  readonly #screen = new FullScreen();
  readonly #hasColor = getSurface(process.stdout).hasColors;
  #redraw = (): void => {};

  /** Until the process is in the foreground, nothing is drawn. If it gets there later, calls `redraw`. */
  enter(redraw: () => void): void {
    this.#redraw = redraw;
    this.#screen.enter(redraw);
  }

  /** Restores the terminal and suspends the process, as Ctrl-Z does. Returns when the process is resumed. */
  suspend(): void {
    if (!hasSignals()) return;
    this.#screen.leave();
    // Signal the whole process group, as the terminal would: a parent that keeps running would block the shell.
    process.kill(0, 'SIGTSTP');
    // Execution continues here after SIGCONT. Without a job-control shell, the signal does not stop the process.
    this.#screen.enter(this.#redraw);
  }

  /** Reclaims the terminal after SIGCONT. */
  resume(): void {
    this.#screen.resume();
  }

  /** Restores the terminal. Later calls of `draw` are ignored. */
  leave(): void {
    this.#screen.leave();
  }

  draw(view: ReactElement): void {
    if (!this.#screen.isOpen) return;
    this.#screen.paint(renderRows(view, getTerminalSize().columns, { hasColor: this.#hasColor }));
  }

  /** Clears the screen and draws `view`. Needed after a resize, because terminals reflow text in different ways. */
  clearAndRedraw(view: ReactElement): void {
    if (this.#screen.isOpen) this.#screen.clear();
    this.draw(view);
  }
}
