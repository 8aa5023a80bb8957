import { toAnsiText } from './ansi-styles.ts';
import { FullScreen } from './full-screen.ts';
import type { InkRenderer } from './ink-renderer.tsx';
import { type Line, toPlainText } from './line.ts';

/** Draws a full-screen view with Ink, a terminal UI library, or directly while Ink is still loading. */
export class Canvas {
  readonly #screen = new FullScreen(() => this.#inkRenderer?.stop());
  readonly #hasColor = process.stdout.hasColors();
  readonly #onInkError: (error: unknown) => void;
  #startInkRenderer: typeof import('./ink-renderer.tsx').startInkRenderer | undefined;
  #inkRenderer: InkRenderer | undefined;
  #isClosed = false;
  #frameLines: readonly string[] = [];
  #notifyInk: () => void = () => {};

  constructor(onInkError: (error: unknown) => void) {
    this.#onInkError = onInkError;
  }

  enter(): void {
    this.#screen.enter();
  }

  /** Restores the terminal and suspends the process, as Ctrl-Z does. Returns when the process is resumed. */
  suspend(): void {
    this.#screen.leave();
    this.#inkRenderer = undefined;
    // Signal the whole process group, as the terminal would: a parent that keeps running would block the shell.
    process.kill(0, 'SIGTSTP');
    // Execution continues here after SIGCONT. Without a job-control shell, the signal does not stop the process.
    this.#screen.enter();
  }

  /** Reclaims the terminal after SIGCONT. */
  resume(): void {
    this.#screen.resume();
  }

  /** Restores the terminal. Later calls of `draw` are ignored. */
  leave(): void {
    this.#isClosed = true;
    this.#screen.leave();
  }

  draw(lines: readonly Line[]): void {
    if (this.#isClosed) return;
    const previousText = this.#frameLines.join('\n');
    this.#frameLines = lines.map(this.#hasColor ? toAnsiText : toPlainText);
    if (this.#inkRenderer === undefined) this.#screen.paint(this.#frameLines);
    // Ink lays out the whole screen again, even if nothing has changed.
    else if (this.#frameLines.join('\n') !== previousText) this.#notifyInk();
  }

  /** Loads Ink for all later drawing. If that fails (`--jitless` disables WebAssembly), direct drawing continues. */
  async loadInk(): Promise<void> {
    const ink = await import('./ink-renderer.tsx').catch(() => undefined);
    this.#startInkRenderer = ink?.startInkRenderer;
    this.#startInk();
  }

  /** Clears the screen and draws `lines`. Needed after a resize, because terminals reflow text in different ways. */
  clearAndRedraw(lines: readonly Line[]): void {
    this.#inkRenderer?.stop();
    this.#inkRenderer = undefined;
    this.#screen.clear();
    this.draw(lines);
    this.#startInk();
  }

  /** Hands drawing over to Ink. Its first frame repeats what is on the screen, so nothing flickers. */
  #startInk(): void {
    if (this.#isClosed || this.#startInkRenderer === undefined) return;
    this.#screen.moveCursorHome();
    const source = {
      subscribe: (listener: () => void) => {
        this.#notifyInk = listener;
        return () => {};
      },
      getLines: () => this.#frameLines,
    };
    this.#inkRenderer = this.#startInkRenderer(source, this.#screen.inkOutput);
    this.#inkRenderer.exited.catch(this.#onInkError);
  }
}
