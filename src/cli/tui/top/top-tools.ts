import type { InspectRequest } from '../inspector/inspect-on-screen.ts';

/** What `raft top` can look up about a node of a local cluster. */
export interface TopTools {
  /** The last lines of its output. */
  output(name: string): Promise<readonly string[]>;
  log(name: string): Promise<Pick<InspectRequest, 'location' | 'writer' | 'timeNear'>>;
}
