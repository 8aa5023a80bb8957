import type { Logger } from '../../lib/logger.ts';

/** Why a node is not ready, for `/readyz`, `raft status`, `node.ready()` and the log. */
export class WaitReason {
  /** A clause about the node. Undefined once it has joined. Assigning to it logs nothing. */
  text: string | undefined;
  #level: keyof Logger = 'info';
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Sets the reason, and logs it if it or its level has changed. `advice` is only logged, because `raft status` has its own. */
  report(text: string, level: keyof Logger = 'info', advice?: string): void {
    if (text !== this.text || level !== this.#level)
      this.#logger[level](`This node is not ready: ${text}.${advice ? ` ${advice}` : ''}`);
    this.text = text;
    this.#level = level;
  }
}
