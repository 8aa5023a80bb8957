import { pluralize } from '../../lib/text/counted.ts';
import { DAY_MS } from '../../lib/time.ts';
import { isDueForRenewal, type Validity } from '../../net/tls/validity.ts';
import { type Finding, names } from '../health/finding.ts';
import type { Problem } from '../health/overview.ts';
import { differentClocks } from '../health/rules/clock-rule.ts';
import { runRules } from '../health/rules/run-rules.ts';
import { isRunning, type Member, type Observation } from './observation.ts';
import type { Rule, RuleContext } from './rule.ts';
import {
  cutOff,
  followersApart,
  lostQuorum,
  missingMembers,
  neverStarted,
  noLeader,
  otherClusters,
  removedMembers,
  splitBrain,
  unlistedAddresses,
} from './rules/availability-rules.ts';
import { differentData, fullDatabase, nearlyFullDatabase, unusedSpace } from './rules/database-rules.ts';
import {
  differentVersions,
  frequentElections,
  membersBehind,
  readyLearners,
  slowDisks,
  slowNetwork,
} from './rules/speed-rules.ts';

const WARNING_MS = 30 * DAY_MS;

/** Certificates that live this long are renewed by a program. */
const SHORT_MS = 7 * DAY_MS;

function endsSoon(validity: Validity, nowMs: number): boolean {
  const isShort = validity.endsMs - validity.startsMs <= SHORT_MS;
  return isShort ? isDueForRenewal(validity, nowMs) : validity.endsMs - nowMs < WARNING_MS;
}

const expiringCertificates: Rule = ({ atMs, members }) =>
  members.filter(isRunning).flatMap((member): readonly Finding[] => {
    const { validity } = member.answer;
    if (validity === undefined || !endsSoon(validity, atMs)) return [];
    const days = Math.floor((validity.endsMs - atMs) / DAY_MS);
    const when = days < 1 ? 'today' : `in ${pluralize(days, 'day')}`;
    const message = `The certificate of ${member.name} expires ${when}.`;
    const text = `Renew it, and put the new one in the place of the old: etcd reads it again for each connection.`;
    return [{ code: 'certificate-expires', nodes: [member], message, next: [{ text }] }];
  });

/** Members that this command was not told about, if there is no list of them. */
const unseenMembers: Rule = ({ unseen, members }) => {
  if (unseen === 0) return [];
  const message = `The cluster has ${pluralize(unseen, 'more member')}, whose ${unseen === 1 ? 'address is' : 'addresses are'} not known: ${names(members.filter(isRunning))} does not give the list.`;
  const text = 'Give the addresses of all members with --endpoints or --server.';
  return [{ code: 'out-of-reach', nodes: [], message, next: [{ text }] }];
};

/** The rules, causes before their effects. */
const RULES: readonly Rule[] = [
  otherClusters,
  splitBrain,
  lostQuorum,
  missingMembers,
  cutOff,
  followersApart,
  fullDatabase,
  differentData,
  neverStarted,
  slowDisks,
  slowNetwork,
  membersBehind,
  noLeader,
  frequentElections,
  nearlyFullDatabase,
  readyLearners,
  differentVersions,
  ({ members }) => differentClocks({ nodes: members }),
  expiringCertificates,
  unusedSpace,
  unseenMembers,
  removedMembers,
  unlistedAddresses,
];

/** The problems of a cluster, the root cause first. */
export function diagnose(observation: Observation, etcdctl: RuleContext['etcdctl']): readonly Problem[] {
  const apply = (rule: Rule, explained: ReadonlySet<Member>) => rule(observation, { explained, etcdctl });
  return runRules(RULES, observation.members, apply, { isLocal: false });
}
