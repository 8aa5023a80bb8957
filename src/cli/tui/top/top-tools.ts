import type { InspectRequest } from '../inspector/inspect-on-screen.ts';

/** Gives `raft top` access to the files of a node in a local cluster. */
export interface LocalNodeFiles {
  /** Reads the last lines of the node's process output. */
  output(name: string): Promise<readonly string[]>;
  /** Locates the log of a node, for the inspector. */
  log(name: string): Promise<Pick<InspectRequest, 'location' | 'writer' | 'timeNear'>>;
}
