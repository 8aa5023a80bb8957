/** Network faults that a test injects between the nodes of a local cluster. Nodes are identified by their base URLs. */
export interface LinkFaults {
  /** Blocked links, each in one direction. Messages on them are held until the link is unblocked. */
  readonly cuts: readonly BlockedLink[];
  /** Latency added to every message. */
  readonly delayMs: number;
}

export interface BlockedLink {
  readonly from: string;
  readonly to: string;
}

export const NO_LINK_FAULTS: LinkFaults = { cuts: [], delayMs: 0 };

/** How often a node checks for changed faults. */
export const LINK_FAULTS_POLL_MS = 100;

export function isLinkBlocked({ cuts }: LinkFaults, from: string, to: string): boolean {
  return cuts.some((link) => link.from === from && link.to === to);
}

/** Parses a local cluster's `network.json`, from which its nodes read the faults. Returns undefined if malformed. */
export function parseLinkFaults(text: string): LinkFaults | undefined {
  try {
    const { cuts, delayMs }: LinkFaults = JSON.parse(text);
    const isValid =
      Number.isFinite(delayMs) && cuts.every(({ from, to }) => typeof from === 'string' && typeof to === 'string');
    return isValid ? { cuts, delayMs } : undefined;
  } catch {
    return undefined;
  }
}
