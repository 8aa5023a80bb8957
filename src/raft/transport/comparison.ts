import type { Finding } from '../core/inputs.ts';
import type { Comparison, Hello, NetworkNode } from '../ports.ts';
import { type Admission, isDataLoss } from './admission.ts';

/** What a node tells another one of its data without being asked. */
export function findingFor(hello: Hello, admission: Admission): Finding | undefined {
  if (admission.type === 'admitted') return hello.isUnproven === true ? 'complete' : undefined;
  return admission.type === 'refused' && isDataLoss(admission.problem) ? admission.problem : undefined;
}

/**
 * What a node believes of that. Only one that needs nobody for a majority takes bad news unasked. The others ask their members,
 * and a former member must not stop a cluster that was restored as a whole.
 */
export function comparisonIn(
  { comparison }: Hello,
  own: Hello,
  isQuorum: NetworkNode['isQuorum'],
): Comparison | undefined {
  if (comparison?.run !== own.run) return undefined;
  return comparison.finding === 'complete' || isQuorum((id) => id === own.id) ? comparison : undefined;
}
