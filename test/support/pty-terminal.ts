import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type IPty, spawn } from '@lydell/node-pty';
import xterm from '@xterm/headless';
import { assert } from '../../src/lib/assert.ts';
import { eventually } from './eventually.ts';

const RUN = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const TIMEOUT_MS = 90_000;

/**
 * What the shell says once the command has ended: its exit code, and whether the terminal reads lines and echoes. It
 * stays until it is closed, because a terminal that ends may take its last words with it.
 */
const SCRIPT = 'if [ "$INPUT" ]; then "$@" <"$INPUT"; else "$@"; fi; echo "ended with $?"; stty -a; read -r _';

/** As `SCRIPT`, in a shell that continues a command which was stopped, once Enter is pressed. */
const SCRIPT_WITH_JOBS =
  'set -m; "$@"; echo "stopped with $?"; stty -a; read -r _; fg; echo "ended with $?"; stty -a; read -r _';

/** Only the codes of raft's palette, so that one from a user's text would still show. */
const PALETTE_CODE = /\p{Cc}\[(?:1|22|39|38;[\d;]+)m/gu;

export interface PtyOptions {
  readonly columns: number;
  readonly rows: number;
  readonly cwd?: string;
  /** The command is to be stopped with Ctrl-Z, and continued with Enter. */
  readonly hasJobs?: boolean;
  /** SIGHUP is ignored, as by what a daemon has started. */
  readonly isHangupIgnored?: boolean;
  /** A file for standard input, in place of the terminal. */
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The `bin/run.js` of another build. */
  readonly program?: string;
  /** A command that runs raft, such as `timeout 5`. */
  readonly wrapper?: readonly string[];
}

/** How a command left its terminal. */
export interface LeftTerminal {
  readonly code: number;
  /** What was printed from the time on that the terminal was given back, without raft's own colours. */
  readonly text: string;
  readonly isFirstScreen: boolean;
  readonly isCursorShown: boolean;
  /** Lines are edited and echoed: the terminal is not raw. */
  readonly isCooked: boolean;
  readonly isPasteBracketed: boolean;
}

/** The built `raft` on a terminal of its own, under a shell, as a person starts it. */
export class PtyTerminal {
  readonly #pty: IPty;
  readonly #terminal: xterm.Terminal;
  #raw = '';
  #isOver = false;
  #looked: () => void = () => {};

  constructor(
    args: readonly string[],
    {
      columns,
      rows,
      cwd,
      hasJobs = false,
      isHangupIgnored = false,
      input = '',
      env = {},
      program = RUN,
      wrapper = [],
    }: PtyOptions,
  ) {
    assert(existsSync(fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))), 'npm run build first');
    const { PATH = '', HOME = '', TMPDIR = '/tmp' } = process.env;
    this.#terminal = new xterm.Terminal({ cols: columns, rows, allowProposedApi: true });
    const script = `${isHangupIgnored ? 'trap "" HUP; ' : ''}${hasJobs ? SCRIPT_WITH_JOBS : SCRIPT}`;
    this.#pty = spawn('sh', ['-c', script, 'sh', ...wrapper, process.execPath, program, ...args], {
      cols: columns,
      rows,
      name: env.TERM ?? 'xterm-256color',
      cwd: cwd ?? process.cwd(),
      env: { PATH, HOME, TMPDIR, INPUT: input, ...env },
    });
    this.#pty.onData((data) => {
      this.#terminal.write(data, () => {
        this.#raw += data;
        this.#looked();
      });
    });
    this.#pty.onExit(() => {
      this.#isOver = true;
      this.#terminal.write('', () => this.#looked());
    });
  }

  /** All that the command has sent to the terminal, as far as it stands on the screen. */
  get raw(): string {
    return this.#raw;
  }

  /** The lines of the screen as they are now. */
  get lines(): readonly string[] {
    const { active } = this.#terminal.buffer;
    return Array.from({ length: this.#terminal.rows }, (_, row) =>
      (active.getLine(active.baseY + row)?.translateToString(true) ?? '').trimEnd(),
    );
  }

  /** The cells of the screen, row by row, with their colours. */
  get cells(): readonly (readonly xterm.IBufferCell[])[] {
    const { buffer, rows, cols } = this.#terminal;
    return Array.from({ length: rows }, (_, row) => {
      const line = buffer.active.getLine(buffer.active.baseY + row);
      return Array.from({ length: cols }, (_, column) => line?.getCell(column) ?? buffer.active.getNullCell());
    });
  }

  get text(): string {
    return this.lines.join('\n');
  }

  type(keys: string): void {
    this.#pty.write(keys);
  }

  get isPasteBracketed(): boolean {
    return this.#terminal.modes.bracketedPasteMode;
  }

  paste(text: string): void {
    this.type(this.isPasteBracketed ? `\u001b[200~${text}\u001b[201~` : text);
  }

  resize(columns: number, rows: number): void {
    this.#terminal.resize(columns, rows);
    this.#pty.resize(columns, rows);
  }

  /** Sends a signal to the command itself. */
  signal(name: NodeJS.Signals): void {
    process.kill(this.commandPid, name);
  }

  /** Closes the terminal under the command, and resolves once that has ended. */
  async hangUp(): Promise<void> {
    const pid = this.commandPid;
    // The types of node-pty leave it out. The shell stays: its end would send more signals than SIGHUP.
    (this.#pty as IPty & { destroy(): void }).destroy();
    try {
      await eventually('the command ends', () => (existsSync(`/proc/${pid}`) ? undefined : true));
    } catch (error) {
      process.kill(pid, 'SIGKILL');
      throw error;
    }
  }

  /** Resolves once the screen matches, with no frame half drawn; rejects, with the screen, where it never does. */
  async shows(wanted: RegExp | ((text: string) => boolean)): Promise<string> {
    const matches = typeof wanted === 'function' ? wanted : (text: string) => wanted.test(text);
    return new Promise((resolve, reject) => {
      const give = (reason: string) => reject(new Error(`${reason} before ${String(wanted)}:\n${this.text}`));
      const timer = setTimeout(() => give(`${TIMEOUT_MS} ms passed`), TIMEOUT_MS);
      const look = () => {
        // The first lines of a frame may come before its last ones, and what is asked next may be about those.
        if (!this.#terminal.modes.synchronizedOutputMode && matches(this.text)) {
          clearTimeout(timer);
          resolve(this.text);
        } else if (this.#isOver) {
          clearTimeout(timer);
          give('The command ended');
        }
      };
      this.#looked = look;
      look();
    });
  }

  /** Resolves once the command has ended and the shell has said how it left the terminal. */
  async left(): Promise<LeftTerminal> {
    // A small screen has not room for all of it.
    await this.shows(() => /ended with \d+[\s\S]*iexten[\s\S]*extproc/.test(this.#raw));
    const text = this.#raw.slice(this.#raw.lastIndexOf('\u001b[?1049l') + 1).replaceAll(PALETTE_CODE, '');
    const isShown = this.#raw.lastIndexOf('\u001b[?25h') >= this.#raw.lastIndexOf('\u001b[?25l');
    return {
      code: Number(/ended with (\d+)/.exec(text)?.[1]),
      text,
      isFirstScreen: this.#terminal.buffer.active.type === 'normal',
      isCursorShown: isShown,
      isPasteBracketed: this.isPasteBracketed,
      isCooked: /(?<!-)icanon/.test(text) && /(?<!-)echo\b/.test(text),
    };
  }

  /** Ends whatever still runs. */
  close(): void {
    if (!this.#isOver) this.#pty.kill('SIGKILL');
    this.#terminal.dispose();
  }

  get commandPid(): number {
    const children = readFileSync(`/proc/${this.#pty.pid}/task/${this.#pty.pid}/children`, 'utf8');
    return Number(children.trim().split(' ')[0]);
  }
}
