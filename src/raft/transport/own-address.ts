import { isWildcardUrl } from '../../lib/node-url.ts';
import type { Clock, Hello } from '../ports.ts';
import type { Greet } from './member-addresses.ts';

/** The delay between a node's attempts to reach itself at its own address. */
const OWN_ADDRESS_RETRY_MS = 1_000;

/** A node that cannot reach itself at its own address after this many attempts has the wrong address. */
const OWN_ADDRESS_ATTEMPTS = 3;

export interface OwnAddressCheckerOptions {
  readonly greet: Greet;
  readonly clock: Clock;
  readonly self: Pick<Hello, 'id' | 'clusterId' | 'run'>;
  /**
   * Called if another process responds as this node. One of the two runs on a copy of the data, and this one must
   * stop.
   */
  onDuplicateProcess(reason: string): void;
  /** Called if this node cannot be reached at its current address. */
  onUnreachable(url: string): void;
}

/** Greets this node's own address, to check that this process is the one that responds there. */
export class OwnAddressChecker {
  readonly #options: OwnAddressCheckerOptions;
  #urls: ReadonlySet<string | null> = new Set();

  constructor(options: OwnAddressCheckerOptions) {
    this.#options = options;
  }

  /** Starts checking these addresses and stops checking all others. The first is the node's current address. */
  check(urls: readonly (string | null)[]): void {
    const checked = new Set(urls);
    this.#urls = checked;
    for (const url of checked) if (url !== null) this.#probe(url, 1, checked);
  }

  #probe(url: string, attempt: number, checked: ReadonlySet<string | null>): void {
    const { greet, clock, self, onDuplicateProcess, onUnreachable } = this.#options;
    if (checked !== this.#urls) return;
    const [current] = checked;
    greet({ id: self.id, url }, (hello) => {
      if (hello?.run === self.run || checked !== this.#urls) return;
      if (hello?.id === self.id && hello.clusterId === self.clusterId)
        onDuplicateProcess(`another process runs as node ${self.id} at ${url}`);
      else if (attempt === OWN_ADDRESS_ATTEMPTS && url === current) onUnreachable(url);
      clock.after(OWN_ADDRESS_RETRY_MS, () => this.#probe(url, attempt + 1, checked));
    });
    if (attempt === 1 && url === current && isWildcardUrl(url)) onUnreachable(url);
  }
}
