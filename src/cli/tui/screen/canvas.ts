import { FullScreen } from './full-screen.ts';
import { type Line, textOfLine } from './line.ts';
import { styledLine } from './looks.ts';
import type { Drawing } from './screen-lines.tsx';

/** Draws frames on the full screen. Ink is slow to load, so until then frames are written directly. */
export class Canvas {
  readonly #screen = new FullScreen(() => this.#drawing?.end());
  readonly #hasColor = process.stdout.hasColors();
  readonly #fail: (error: unknown) => void;
  #drawLines: typeof import('./screen-lines.tsx').drawLines | undefined;
  #drawing: Drawing | undefined;
  #isOver = false;
  #texts: readonly string[] = [];
  #changed: () => void = () => {};

  /** `fail` is called with errors of Ink. */
  constructor(fail: (error: unknown) => void) {
    this.#fail = fail;
  }

  enter(): void {
    this.#screen.enter();
  }

  /** Gives the terminal back until the process continues. */
  suspend(): void {
    this.#screen.leave();
    this.#drawing = undefined;
    // The whole group, as Ctrl-Z does otherwise: a program that has started this one would keep the shell waiting.
    process.kill(0, 'SIGTSTP');
    // Where no shell could continue it, the process was not stopped.
    this.#screen.enter();
  }

  takeAgain(): void {
    this.#screen.takeAgain();
  }

  /** Restores the terminal. */
  leave(): void {
    this.#isOver = true;
    this.#screen.leave();
  }

  draw(lines: readonly Line[]): void {
    if (this.#isOver) return;
    this.#texts = lines.map(this.#hasColor ? styledLine : textOfLine);
    if (this.#drawing === undefined) this.#screen.paint(this.#texts);
    else this.#changed();
  }

  /**
   * Loads Ink, which draws from then on. Ink needs WebAssembly. Without it (`--jitless`), frames are still written
   * directly, with the same result.
   */
  async loadInk(): Promise<void> {
    const ink = await import('./screen-lines.tsx').catch(() => undefined);
    this.#drawLines = ink?.drawLines;
    this.#begin();
  }

  /** Clears the screen and draws it again. Terminals move text in different ways when their size changes. */
  redrawWhole(lines: readonly Line[]): void {
    this.#drawing?.end();
    this.#drawing = undefined;
    this.#screen.clear();
    this.draw(lines);
    this.#begin();
  }

  /** Ink first draws the same lines that are on the screen, so that nothing flickers. */
  #begin(): void {
    if (this.#isOver || this.#drawLines === undefined) return;
    this.#screen.goHome();
    const source = {
      subscribe: (changed: () => void) => {
        this.#changed = changed;
        return () => {};
      },
      lines: () => this.#texts,
    };
    this.#drawing = this.#drawLines(source, this.#screen.output);
    this.#drawing.failed.catch(this.#fail);
  }
}
