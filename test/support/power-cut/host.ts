import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename, join } from 'node:path';
import { eventually } from '../eventually.ts';

const PROGRAM = join(import.meta.dirname, '../../../bin/run.js');

/** The position of the number of requests in flight, in a block device's `stat` file. */
const IN_FLIGHT_FIELD = 8;

export interface HostOptions {
  /** Gets a tmpfs, for the disk images. */
  readonly directory: string;
  readonly mountOptions: string;
  readonly ignoresSyncs: boolean;
}

export interface Command {
  readonly process: ChildProcess;
  readonly closed: Promise<unknown>;
  /** Returns the command line, the exit code and the last output. */
  describe(): string;
}

/**
 * Runs raft on a file system on a loop device. The device's backing file has only what the file system has written
 * out, so a copy of it is the disk after a power cut. Needs its own mount, network and pid namespaces.
 */
export class Host {
  /** The mount point, and the working directory of all commands. */
  readonly root: string;
  readonly #options: HostOptions;
  readonly #backingFile: string;
  readonly #library: string;
  readonly #socket: string;
  #device: string | undefined;
  #imageCount = 0;

  constructor(options: HostOptions) {
    const { directory } = options;
    this.#options = options;
    this.root = join(directory, 'disk');
    this.#backingFile = join(directory, 'disk.img');
    this.#library = join(directory, 'report-calls.so');
    this.#socket = join(directory, 'calls.socket');
    execute('ip', 'link', 'set', 'lo', 'up');
    execute('mount', '-t', 'tmpfs', 'images', directory);
    execute('cc', '-shared', '-fPIC', '-o', this.#library, join(import.meta.dirname, 'report-calls.c'));
    mkdirSync(this.root);
  }

  /** Kills all commands, and replaces the disk with a copy of `image`. */
  async boot(image: string): Promise<void> {
    if (this.#device !== undefined)
      await eventually('the disk is unmounted', () => {
        this.#signalCommands('SIGKILL');
        return execute('umount', this.root);
      });
    // The kernel detaches the old loop device in the background, so its file must not be reused.
    rmSync(this.#backingFile, { force: true });
    execute('cp', '--sparse=always', image, this.#backingFile);
    execute('mount', '-o', `loop,noatime,${this.#options.mountOptions}`, this.#backingFile, this.root);
    this.#device = basename(execute('findmnt', '--noheadings', '--output', 'SOURCE', this.root));
  }

  /** Returns an image of what a power cut would leave now. The commands then continue. */
  captureImage(): string {
    const image = join(this.#options.directory, `cut-${++this.#imageCount}.img`);
    const readCounters = () => readFileSync(`/sys/block/${this.#device}/stat`, 'utf8').trim().split(/\s+/);
    this.#signalCommands('SIGSTOP');
    for (;;) {
      const before = readCounters();
      execute('cp', '--sparse=always', this.#backingFile, image);
      // The copy shows one instant only if the device was idle throughout.
      if (before[IN_FLIGHT_FIELD] === '0' && before.join() === readCounters().join()) break;
    }
    this.#signalCommands('SIGCONT');
    return image;
  }

  /** Acts as another program on the same disk. Its sync commits the journal, so names get ahead of their files' data. */
  syncOtherFile(): void {
    writeFileSync(join(this.root, `other-${this.#imageCount}`), 'x', { flush: true });
  }

  /** While `act` runs, passes each call on this disk to `onCall`, as in "rename n1/state". The caller waits meanwhile. */
  async watchCalls(onCall: (call: string) => void, act: () => Promise<unknown>): Promise<void> {
    const server = createServer((socket) => {
      // A command may be killed while it waits.
      socket.on('error', () => {});
      socket.once('data', (bytes) => {
        const call = String(bytes).replace(`${this.root}/`, '').replace(this.root, '.');
        if (server.listening && !call.includes(' /')) onCall(call);
        socket.end();
      });
    });
    await once(server.listen(this.#socket), 'listening');
    await act().finally(() => server.close());
  }

  runShell(script: string): void {
    execFileSync('sh', ['-ec', script], { cwd: this.root, stdio: 'pipe' });
  }

  /** Starts raft with the words of `line` as its arguments. */
  start(line: string): Command {
    const child = spawn(process.execPath, [PROGRAM, ...line.trim().split(/ +/)], {
      cwd: this.root,
      env: {
        PATH: process.env.PATH,
        HOME: this.#options.directory,
        LD_PRELOAD: `${this.#library} ${this.#options.ignoresSyncs ? 'libeatmydata.so' : ''}`,
        POWER_CUT_SOCKET: this.#socket,
        // Calls through io_uring would bypass the preloaded libraries.
        UV_USE_IO_URING: '0',
      },
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => (output += bytes));
    return {
      process: child,
      closed: once(child, 'close'),
      describe: () => `raft ${line} (exit code ${child.exitCode}): ${output.trim().split('\n').slice(-6).join(' | ')}`,
    };
  }

  /** Runs raft, and throws unless it succeeds. */
  async run(line: string): Promise<void> {
    const command = this.start(line);
    await command.closed;
    if (command.process.exitCode !== 0) throw new Error(command.describe());
  }

  /** Finds the processes by their environment, because the nodes of `cluster up --detach` outlive their parent. */
  #signalCommands(signal: NodeJS.Signals): void {
    for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
      try {
        if (readFileSync(`/proc/${pid}/environ`).includes(this.#socket)) process.kill(pid, signal);
      } catch {
        // It has exited.
      }
    }
  }
}

function execute(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' }).trim();
}
