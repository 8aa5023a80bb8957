import { pluralize } from '../../../lib/text/counted.ts';
import { DAY_MS } from '../../../lib/time.ts';
import { isDueForRenewal } from '../../../net/tls/validity.ts';
import { type Finding, formatNodeNames } from '../finding.ts';
import { isRunning, type Observation } from '../observation.ts';

/** Reports node certificates that expire soon, as one problem, because one command renews them all. */
export function findExpiringCertificates({ nodes }: Observation): readonly Finding[] {
  const expiring = nodes.filter(isRunning).flatMap((node) => {
    // Nodes without TLS and nodes of earlier releases report no certificate.
    const { certificate, stats } = node.report;
    if (certificate === undefined || !isDueForRenewal(certificate, stats.atMs)) return [];
    return [{ node, leftMs: certificate.endsMs - stats.atMs }];
  });
  if (expiring.length === 0) return [];
  const affected = expiring.map(({ node }) => node);
  const subject = `The ${affected.length === 1 ? 'certificate' : 'certificates'} of ${formatNodeNames(affected)}`;
  const next = {
    authority: 'tls renew',
    else: 'raft tls renew   # then copy the new files over the old ones on each machine',
  };
  return [
    {
      code: 'certificate-expires',
      nodes: affected,
      message: `${subject} ${describeExpiry(expiring.map(({ leftMs }) => leftMs))}.`,
      next: [next],
    },
  ];
}

function describeExpiry(leftMs: readonly number[]): string {
  const days = Math.floor(Math.min(...leftMs) / DAY_MS);
  const first = days < 0 ? 'has expired' : `expires ${days === 0 ? 'today' : `in ${pluralize(days, 'day')}`}`;
  return leftMs.length === 1 ? first : `expire soon: the first ${first}`;
}
