import type { Denial } from '../../lib/denial.ts';
import type { RaftError } from '../../lib/errors.ts';
import type { NodeReport } from './schema.ts';

/** The result of asking a node for its report (status and statistics): the report, or the reason why there is none. */
export type NodeProbeResult = { readonly type: 'report'; readonly report: NodeReport } | NodeProbeFailure;

export interface NodeProbeFailure {
  readonly type: (typeof PROBE_FAILURE_TYPES)[number];
  /** A clause that explains the failure, such as "nothing listens at HOST:PORT". */
  readonly reason: string;
  /** For the type `starting`: whether the node has no data, and waits for the others. */
  readonly isEmpty?: boolean;
  /** For the type `forbidden`: the machine-readable cause, if known. */
  readonly denial?: Denial;
  /** The underlying error, for the type `forbidden`. A node that relays the result leaves it out. */
  readonly error?: RaftError;
}

/**
 * Why a node gave no report:
 * - `refused`: nothing listens at its address.
 * - `unresolved`: its host name does not resolve.
 * - `unreachable`: connecting timed out, or failed for another reason.
 * - `silent`: it accepted the connection, but did not respond.
 * - `paused`: its process is on this host, and was stopped by SIGSTOP.
 * - `forbidden`: one side rejects the other's certificate, or this client lacks permission.
 * - `starting`: it is still starting.
 * - `stranger`: another program listens at its address.
 */
export const PROBE_FAILURE_TYPES = [
  'refused',
  'unresolved',
  'unreachable',
  'silent',
  'paused',
  'forbidden',
  'starting',
  'stranger',
] as const;
