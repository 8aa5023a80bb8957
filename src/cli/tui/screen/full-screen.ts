import type { TerminalSize } from './line.ts';

const ESCAPE = '\u001b';

/** Switches to the alternate screen, which preserves the main screen, and hides the cursor. */
const ENTER_ALTERNATE_SCREEN = `${ESCAPE}[?1049h${ESCAPE}[?25l${ESCAPE}[2J${ESCAPE}[H`;

/** Synchronized output: terminals that support it show everything between these two sequences at once. */
const BEGIN_SYNC_UPDATE = `${ESCAPE}[?2026h`;
const END_SYNC_UPDATE = `${ESCAPE}[?2026l`;

/** Ends a synchronized update, resets colours and wrapping, shows the cursor, and switches back to the main screen. */
const LEAVE_ALTERNATE_SCREEN = `${END_SYNC_UPDATE}${ESCAPE}[0m${ESCAPE}[?7h${ESCAPE}[?25h${ESCAPE}[?1049l`;

/**
 * Makes the mouse wheel send arrow keys; real mouse reporting would stop users from selecting text. Saves the
 * previous setting first, because some terminals have it on by default.
 */
const ENABLE_WHEEL_KEYS = `${ESCAPE}[?1007s${ESCAPE}[?1007h`;
const RESTORE_WHEEL_MODE = `${ESCAPE}[?1007r`;

const CLEAR_SCREEN = `${ESCAPE}[2J${ESCAPE}[H`;
const CURSOR_HOME = `${ESCAPE}[H`;
const ERASE_LINE = `${ESCAPE}[2K`;

const WRAP_OFF = `${ESCAPE}[?7l`;
const WRAP_ON = `${ESCAPE}[?7h`;

/** The sequence that Ink sends before a frame to move the cursor up to the first line. */
const LEADING_CURSOR_UP = new RegExp(`^${ESCAPE}\\[\\d+A`);

/** Ink writes each changed line between `TO_LINE_START` and `ERASE_TO_LINE_END`. */
const TO_LINE_START = `${ESCAPE}[1G`;
const ERASE_TO_LINE_END = `${ESCAPE}[K`;

/**
 * Takes over the terminal, and restores it when the view closes or the process exits (except on SIGKILL). Ink, the
 * terminal UI library, does not switch to the alternate screen itself.
 */
export class FullScreen {
  readonly #onBeforeLeave: () => void;
  readonly #onExit = () => this.leave();
  #isOpen = false;

  /** `onBeforeLeave` runs before the terminal is restored, and must stop all drawing. */
  constructor(onBeforeLeave: () => void) {
    this.#onBeforeLeave = onBeforeLeave;
  }

  enter(): void {
    this.#isOpen = true;
    process.on('exit', this.#onExit);
    // An earlier `FullScreen` may have called `pause` and `unref` on stdin.
    process.stdin.setRawMode(true).ref().resume();
    process.stdout.write(ENTER_ALTERNATE_SCREEN + ENABLE_WHEEL_KEYS);
  }

  /**
   * The stream for Ink to write to. It works around three problems of Ink 6.8:
   * - Before a frame, Ink moves the cursor up, but stops one line short. This stream moves it to the top left instead.
   * - Ink erases after it writes a line, which removes the last character of a full line. This stream erases first.
   * - Ink would draw the old frame on a resized screen. This stream hides resize events.
   */
  readonly inkOutput: NodeJS.WriteStream = Object.create(process.stdout, {
    write: {
      value: (text: string): boolean =>
        process.stdout.write(moveEraseToLineStart(text.replace(LEADING_CURSOR_UP, CURSOR_HOME))),
    },
    on: { value: () => process.stdout },
    off: { value: () => process.stdout },
  });

  /** Restores raw mode after the process was suspended, because the shell has changed the terminal mode. */
  resume(): void {
    if (!this.#isOpen) return;
    process.stdin.setRawMode(false);
    process.stdin.setRawMode(true);
    // Only foreground processes are notified of a resize. SIGWINCH makes Node read the size again.
    process.kill(process.pid, 'SIGWINCH');
  }

  clear(): void {
    process.stdout.write(CLEAR_SCREEN);
  }

  moveCursorHome(): void {
    process.stdout.write(CURSOR_HOME);
  }

  /** Writes all lines. Each line is erased first, because erasing after a full line would remove its last character. */
  paint(lines: readonly string[]): void {
    const text = lines.map((line) => ERASE_LINE + line).join('\r\n');
    process.stdout.write(BEGIN_SYNC_UPDATE + WRAP_OFF + CURSOR_HOME + text + WRAP_ON + END_SYNC_UPDATE);
  }

  leave(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    process.off('exit', this.#onExit);
    this.#onBeforeLeave();
    process.stdin.setRawMode(false);
    process.stdin.pause();
    process.stdin.unref();
    // Writes to a terminal are synchronous, so this works even while the process exits.
    process.stdout.write(RESTORE_WHEEL_MODE + LEAVE_ALTERNATE_SCREEN);
  }
}

function moveEraseToLineStart(text: string): string {
  return text.replaceAll(ERASE_TO_LINE_END, '').replaceAll(TO_LINE_START, TO_LINE_START + ERASE_TO_LINE_END);
}

export function getTerminalSize(): TerminalSize {
  return { columns: process.stdout.columns || 80, rows: process.stdout.rows || 24 };
}

/** Sets the terminal's clipboard with OSC 52, which also works over SSH. The terminal reports no result. */
export function copyToClipboard(text: string): void {
  process.stdout.write(`${ESCAPE}]52;c;${Buffer.from(text).toString('base64')}\u0007`);
}
