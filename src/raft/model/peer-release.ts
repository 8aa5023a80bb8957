/** The oldest release whose nodes can run beside this one. Clusters of older releases upgrade through it. */
export const PEER_VERSION_MIN = '0.15.0';

/** What a node tells its peers about its release. */
export interface PeerRelease {
  /** The version of raft, such as `0.14.0`. Releases up to 0.13.0 omit it. */
  readonly version?: string | undefined;
  /** The highest cluster feature level that the node supports; 0 if it is missing. */
  readonly levelMax?: number | undefined;
}

/** Whether a node runs a release before `PEER_VERSION_MIN`. */
export function isReleaseTooOld({ version }: PeerRelease): boolean {
  return version === undefined || rankVersion(version) < rankVersion(PEER_VERSION_MIN);
}

function rankVersion(version: string): number {
  return version.split('.', 3).reduce((rank, part) => 1_000 * rank + Number.parseInt(part, 10), 0);
}
