import { pluralize } from '../../../lib/text/counted.ts';
import { DAY_MS } from '../../../lib/time.ts';
import { isDueForRenewal } from '../../../net/tls/validity.ts';
import { type Finding, names } from '../finding.ts';
import { isRunning, type Observation } from '../observation.ts';

/** Certificates of nodes that expire soon. They are one problem, because one command renews them all. */
export function expiringCertificates({ nodes }: Observation): readonly Finding[] {
  const expiring = nodes.filter(isRunning).flatMap((node) => {
    // Nodes without TLS, and those of earlier releases, do not report it.
    const { certificate, stats } = node.report;
    if (certificate === undefined || !isDueForRenewal(certificate, stats.atMs)) return [];
    return [{ node, leftMs: certificate.endsMs - stats.atMs }];
  });
  if (expiring.length === 0) return [];
  const affected = expiring.map(({ node }) => node);
  const whose = `The ${affected.length === 1 ? 'certificate' : 'certificates'} of ${names(affected)}`;
  const next = {
    authority: 'tls renew',
    else: 'raft tls renew   # then copy the new files over the old ones on each machine',
  };
  return [
    {
      code: 'certificate-expires',
      nodes: affected,
      message: `${whose} ${whenEnds(expiring.map(({ leftMs }) => leftMs))}.`,
      next: [next],
    },
  ];
}

function whenEnds(leftMs: readonly number[]): string {
  const days = Math.floor(Math.min(...leftMs) / DAY_MS);
  const first = days < 0 ? 'has expired' : `expires ${days === 0 ? 'today' : `in ${pluralize(days, 'day')}`}`;
  return leftMs.length === 1 ? first : `expire soon: the first ${first}`;
}
