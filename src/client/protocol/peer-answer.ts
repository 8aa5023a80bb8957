import type { Denial } from '../../lib/denial.ts';
import type { RaftError } from '../../lib/errors.ts';
import type { NodeReport } from './schema.ts';

/** The report of a node, or the reason why there is none, as a clause about the node. */
export type PeerAnswer = { readonly type: 'report'; readonly report: NodeReport } | NoReport;

export interface NoReport {
  readonly type: (typeof NO_REPORT)[number];
  readonly reason: string;
  /** For `forbidden`, if the cause has a code. Releases up to 0.2.0 send none. */
  readonly denial?: Denial;
  /** For `forbidden`. Nodes do not pass it on. */
  readonly error?: RaftError;
}

/**
 * `refused`: nothing listens there. `unresolved`: the name of its machine is not known. `unreachable`: there was no
 * connection in time. `silent`: there was one, but no response in time. `paused`: its process is on this machine, and was
 * stopped by SIGSTOP. `forbidden`: it does not accept this certificate, or the other way round. `incompatible`: a node of the
 * first release, which cannot work with this version. `stranger`: another program.
 */
export const NO_REPORT = [
  'refused',
  'unresolved',
  'unreachable',
  'silent',
  'paused',
  'forbidden',
  'incompatible',
  'starting',
  'stranger',
] as const;
