import type { Size } from './size.ts';

const ESCAPE = '\u001b';

/** Switches to the alternate screen, which keeps the other one unchanged, and hides the cursor. */
const ENTER = `${ESCAPE}[?1049h${ESCAPE}[?25l${ESCAPE}[2J${ESCAPE}[H`;

/** Terminals that support this show a frame at once, not in parts. */
const BEGIN_FRAME = `${ESCAPE}[?2026h`;
const END_FRAME = `${ESCAPE}[?2026l`;

/** Ends a frame, resets colours and wrapping, shows the cursor, and switches back to the main screen. */
const LEAVE = `${END_FRAME}${ESCAPE}[0m${ESCAPE}[?7h${ESCAPE}[?25h${ESCAPE}[?1049l`;

/**
 * The wheel sends arrow keys. If it sent itself, people could no longer select text with the mouse. The former mode is kept,
 * because some terminals have this one by default.
 */
const WHEEL_ON = `${ESCAPE}[?1007s${ESCAPE}[?1007h`;
const WHEEL_AS_BEFORE = `${ESCAPE}[?1007r`;

const CLEAR = `${ESCAPE}[2J${ESCAPE}[H`;
const HOME = `${ESCAPE}[H`;
const ERASE_LINE = `${ESCAPE}[2K`;

const WRAP_OFF = `${ESCAPE}[?7l`;
const WRAP_ON = `${ESCAPE}[?7h`;

/** With this, Ink moves the cursor to the first line before it draws. */
const UP = new RegExp(`^${ESCAPE}\\[\\d+A`);

/** Ink writes a changed line between these two. */
const TO_LINE_START = `${ESCAPE}[1G`;
const ERASE_REST = `${ESCAPE}[K`;

/**
 * Takes the whole terminal, and restores it when the view or the process ends, except after SIGKILL. Ink does not use
 * the alternate screen.
 */
export class FullScreen {
  readonly #beforeLeaving: () => void;
  readonly #leave = () => this.leave();
  #isOpen = false;

  /** `beforeLeaving` stops drawing. */
  constructor(beforeLeaving: () => void) {
    this.#beforeLeaving = beforeLeaving;
  }

  enter(): void {
    this.#isOpen = true;
    process.on('exit', this.#leave);
    // Another full screen may have let go of it.
    process.stdin.setRawMode(true).ref().resume();
    process.stdout.write(ENTER + WHEEL_ON);
  }

  /**
   * The output for Ink. The incremental rendering of Ink 6.8 moves up one line too few, so this moves to the upper left
   * corner instead. Ink also erases after each line, which would remove the last character of a full line: this erases
   * before it. Resize events are hidden from Ink, which would draw the old frame on the new screen.
   */
  readonly output: NodeJS.WriteStream = Object.create(process.stdout, {
    write: { value: (text: string): boolean => process.stdout.write(erasedFirst(text.replace(UP, HOME))) },
    on: { value: () => process.stdout },
    off: { value: () => process.stdout },
  });

  /** Takes the terminal again after the process was stopped: the shell has changed its mode. */
  takeAgain(): void {
    if (!this.#isOpen) return;
    process.stdin.setRawMode(false);
    process.stdin.setRawMode(true);
    // Only programs in the foreground are told about a new size. With this signal, Node looks.
    process.kill(process.pid, 'SIGWINCH');
  }

  clear(): void {
    process.stdout.write(CLEAR);
  }

  goHome(): void {
    process.stdout.write(HOME);
  }

  /** Writes all lines. Each line is erased first, because erasing after a full line would remove its last character. */
  paint(lines: readonly string[]): void {
    const text = lines.map((line) => ERASE_LINE + line).join('\r\n');
    process.stdout.write(BEGIN_FRAME + WRAP_OFF + HOME + text + WRAP_ON + END_FRAME);
  }

  leave(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    process.off('exit', this.#leave);
    this.#beforeLeaving();
    process.stdin.setRawMode(false);
    process.stdin.pause();
    process.stdin.unref();
    // Writes to a terminal are synchronous, so this works even if the process is ending.
    process.stdout.write(WHEEL_AS_BEFORE + LEAVE);
  }
}

function erasedFirst(text: string): string {
  return text.replaceAll(ERASE_REST, '').replaceAll(TO_LINE_START, TO_LINE_START + ERASE_REST);
}

export function terminalSize(): Size {
  return { columns: process.stdout.columns || 80, rows: process.stdout.rows || 24 };
}

/** Gives a text to the clipboard of the terminal, also over SSH. Nothing tells whether the terminal takes it. */
export function copyToClipboard(text: string): void {
  process.stdout.write(`${ESCAPE}]52;c;${Buffer.from(text).toString('base64')}\u0007`);
}
