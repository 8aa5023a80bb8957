import { toAnsiText } from './ansi-styles.ts';
import { FullScreen } from './full-screen.ts';
import type { InkRenderer } from './ink-renderer.tsx';
import { type Line, toPlainText } from './line.ts';

/**
 * Draws frames on the full screen with Ink, a terminal UI library. Ink is slow to load, so frames are written
 * directly until it is ready.
 */
export class Canvas {
  readonly #screen = new FullScreen(() => this.#renderer?.stop());
  readonly #hasColor = process.stdout.hasColors();
  readonly #onError: (error: unknown) => void;
  #startRenderer: typeof import('./ink-renderer.tsx').startInkRenderer | undefined;
  #renderer: InkRenderer | undefined;
  #isClosed = false;
  #frameLines: readonly string[] = [];
  #notifyInk: () => void = () => {};

  /** `onError` receives errors from Ink. */
  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  enter(): void {
    this.#screen.enter();
  }

  /** Restores the terminal and suspends the process, as Ctrl-Z does. Returns when the process is resumed. */
  suspend(): void {
    this.#screen.leave();
    this.#renderer = undefined;
    // Signal the whole process group, as the terminal would: a parent that keeps running would block the shell.
    process.kill(0, 'SIGTSTP');
    // The process was resumed, or was never stopped because there is no shell with job control.
    this.#screen.enter();
  }

  /** Reclaims the terminal after SIGCONT. */
  resume(): void {
    this.#screen.resume();
  }

  /** Restores the terminal. Later frames are ignored. */
  leave(): void {
    this.#isClosed = true;
    this.#screen.leave();
  }

  draw(lines: readonly Line[]): void {
    if (this.#isClosed) return;
    this.#frameLines = lines.map(this.#hasColor ? toAnsiText : toPlainText);
    if (this.#renderer === undefined) this.#screen.paint(this.#frameLines);
    else this.#notifyInk();
  }

  /**
   * Loads Ink, which draws all later frames. Ink needs WebAssembly; without it (`--jitless`), frames continue to be
   * written directly and look the same.
   */
  async loadInk(): Promise<void> {
    const ink = await import('./ink-renderer.tsx').catch(() => undefined);
    this.#startRenderer = ink?.startInkRenderer;
    this.#startInk();
  }

  /** Clears the screen and draws `lines`. Needed after a resize, because terminals reflow text in different ways. */
  clearAndRedraw(lines: readonly Line[]): void {
    this.#renderer?.stop();
    this.#renderer = undefined;
    this.#screen.clear();
    this.draw(lines);
    this.#startInk();
  }

  /** Hands drawing over to Ink. Its first frame repeats what is on the screen, so nothing flickers. */
  #startInk(): void {
    if (this.#isClosed || this.#startRenderer === undefined) return;
    this.#screen.moveCursorHome();
    const source = {
      subscribe: (listener: () => void) => {
        this.#notifyInk = listener;
        return () => {};
      },
      getLines: () => this.#frameLines,
    };
    this.#renderer = this.#startRenderer(source, this.#screen.output);
    this.#renderer.failed.catch(this.#onError);
  }
}
