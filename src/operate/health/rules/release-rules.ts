// The health rule for an upgrade that has skipped a release.

import { compareNaturally } from '../../../lib/text/format.ts';
import { isReleaseTooOld, PEER_VERSION_MIN } from '../../../raft/model/peer-release.ts';
import { type Finding, formatNodeNames } from '../finding.ts';
import { isRunning, listMemberNodes, type Observation } from '../observation.ts';

export function findTooOldReleases(observation: Observation): readonly Finding[] {
  const running = listMemberNodes(observation).filter(isRunning);
  const old = running.filter(({ report }) => isReleaseTooOld(report.status));
  if (old.length === 0) return [];
  const recent = running.filter(({ report }) => compareNaturally(report.status.version, PEER_VERSION_MIN) > 0);
  if (recent.length === 0) return [];
  // The side without the leader can restart without costing the quorum.
  const first = old.some(({ report }) => report === observation.leader) ? recent : old;
  const message = `The release on ${formatNodeNames(old)} is too old to run beside that on ${formatNodeNames(recent)}.`;
  const suggestions = [
    `Upgrade all nodes to ${PEER_VERSION_MIN} first, which works with both. Begin by running it on ${formatNodeNames(first)}.`,
    'Or stop all nodes, copy their data directories as a way back, and start them all with the new release.',
  ];
  return [{ code: 'release-too-old', nodes: old, message, suggestions }];
}
