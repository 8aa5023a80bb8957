import { StringDecoder } from 'node:string_decoder';
import { Canvas } from './canvas.ts';
import type { Key } from './keys.ts';
import { typedKeys } from './typed-keys.ts';

export interface ScreenHandlers {
  /** Starts the work behind the screen. If it rejects, the session fails. */
  readonly open: () => Promise<void>;
  readonly onKey: (key: Key) => void;
  readonly onResize: () => void;
}

/**
 * Gives a view the full screen from `run` until `end` or `fail`. Standard input and output must be terminals; they are
 * always restored.
 */
export class ScreenSession<End> {
  readonly canvas = new Canvas((error) => this.fail(error));
  readonly #ended: Promise<End>;
  #resolve: (end: End) => void = () => {};
  #reject: (error: unknown) => void = () => {};

  constructor() {
    this.#ended = new Promise<End>((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  end(end: End): void {
    this.#resolve(end);
  }

  readonly fail = (error: unknown): void => this.#reject(error);

  async run({ open, onKey, onResize }: ScreenHandlers): Promise<End> {
    const decoder = new StringDecoder('utf8');
    const onInput = (bytes: Buffer) => {
      for (const key of typedKeys(decoder.write(bytes))) {
        if (key.type === 'suspend') this.canvas.suspend();
        if (key.type === 'suspend' || key.type === 'redraw') onResize();
        else onKey(key);
      }
    };
    const onContinued = () => {
      this.canvas.takeAgain();
      onResize();
    };
    // Nobody could leave the view once its terminal is closed. A parent may have had SIGHUP ignored.
    const onClosed = () => onKey({ type: 'interrupt' });
    // An error is reported after the terminal is restored: the full screen would hide it.
    process.on('uncaughtException', this.fail).on('unhandledRejection', this.fail);
    process.stdin.on('data', onInput).on('end', onClosed).on('error', onClosed);
    process.stdout.on('resize', onResize);
    process.on('SIGCONT', onContinued);
    try {
      this.canvas.enter();
      open().catch(this.fail);
      // It may have been closed under the view before.
      if (!process.stdin.readable) onClosed();
      return await this.#ended;
    } finally {
      process.stdin.off('data', onInput).off('end', onClosed);
      process.stdout.off('resize', onResize);
      process.off('SIGCONT', onContinued);
      this.canvas.leave();
      // Leaving a closed terminal is an error too.
      process.stdin.off('error', onClosed);
      process.off('uncaughtException', this.fail).off('unhandledRejection', this.fail);
    }
  }
}
