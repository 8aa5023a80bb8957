import { isInBackground } from '../../../lib/sys/platform/process-files.ts';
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

/** Makes the terminal mark the start and the end of pasted text. */
const BRACKETED_PASTE_ON = `${ESCAPE}[?2004h`;
const BRACKETED_PASTE_OFF = `${ESCAPE}[?2004l`;

const CLEAR_SCREEN = `${ESCAPE}[2J${ESCAPE}[H`;
const ERASE_LINE = `${ESCAPE}[2K`;

const WRAP_OFF = `${ESCAPE}[?7l`;
const WRAP_ON = `${ESCAPE}[?7h`;

const FOREGROUND_POLL_MS = 100;

/** Takes over the terminal, and restores it when the view closes or the process exits (except on SIGKILL). */
export class FullScreen {
  readonly #onExit = () => this.leave();
  #isOpen = false;
  #paintedRows: readonly string[] = [];
  #foregroundTimer: NodeJS.Timeout | undefined;

  /**
   * In the background, a change of the terminal's mode stops the process, which then handles no signal. So this waits
   * for the foreground, and then calls `onLateOpen`.
   */
  enter(onLateOpen: () => void): void {
    if (!isInBackground(process.stdin.fd)) return this.#open();
    process.stdin.pause();
    process.stderr.write('raft shows no screen in the background. Use fg, or timeout --foreground.\n');
    // A shell sends no signal when it moves a running job to the foreground.
    this.#foregroundTimer = setInterval(() => {
      if (isInBackground(process.stdin.fd)) return;
      clearInterval(this.#foregroundTimer);
      this.#open();
      onLateOpen();
    }, FOREGROUND_POLL_MS);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  #open(): void {
    this.#paintedRows = [];
    this.#isOpen = true;
    process.on('exit', this.#onExit);
    // An earlier `FullScreen` may have called `pause` and `unref` on stdin.
    process.stdin.setRawMode(true).ref().resume();
    process.stdout.write(ENTER_ALTERNATE_SCREEN + ENABLE_WHEEL_KEYS + BRACKETED_PASTE_ON);
  }

  /** Restores raw mode after the process was suspended, because the shell has changed the terminal mode. */
  resume(): void {
    if (!this.#isOpen) return;
    process.stdin.setRawMode(false);
    process.stdin.setRawMode(true);
    process.stdout.write(BRACKETED_PASTE_ON);
    // Only foreground processes are notified of a resize. SIGWINCH makes Node read the size again.
    process.kill(process.pid, 'SIGWINCH');
  }

  clear(): void {
    this.#paintedRows = [];
    process.stdout.write(CLEAR_SCREEN);
  }

  /** Writes the rows that changed. Each is erased first, because erasing after a full row would remove its end. */
  paint(rows: readonly string[]): void {
    const text = rows
      .map((row, i) => (row === this.#paintedRows[i] ? '' : `${ESCAPE}[${i + 1};1H${ERASE_LINE}${row}`))
      .join('');
    this.#paintedRows = rows;
    if (text !== '') process.stdout.write(BEGIN_SYNC_UPDATE + WRAP_OFF + text + WRAP_ON + END_SYNC_UPDATE);
  }

  leave(): void {
    clearInterval(this.#foregroundTimer);
    if (!this.#isOpen) return;
    this.#isOpen = false;
    process.off('exit', this.#onExit);
    process.stdin.setRawMode(false);
    process.stdin.pause();
    process.stdin.unref();
    // Writes to a terminal are synchronous, so this works even while the process exits.
    process.stdout.write(BRACKETED_PASTE_OFF + RESTORE_WHEEL_MODE + LEAVE_ALTERNATE_SCREEN);
  }
}

export function getTerminalSize(): TerminalSize {
  return { columns: process.stdout.columns || 80, rows: process.stdout.rows || 24 };
}

/** Sets the terminal's clipboard with OSC 52, which also works over SSH. The terminal reports no result. */
export function copyToClipboard(text: string): void {
  process.stdout.write(`${ESCAPE}]52;c;${Buffer.from(text).toString('base64')}\u0007`);
}
