import type { Finding } from '../core/inputs.ts';
import type { Comparison, Hello } from '../ports.ts';
import { type Admission, isDataLoss } from './admission.ts';

/** What a node tells another one of its data without being asked. */
export function findingFor(hello: Hello, admission: Admission): Finding | undefined {
  if (admission.type === 'admitted') return hello.isUnproven === true ? 'complete' : undefined;
  return admission.type === 'refused' && isDataLoss(admission.problem) ? admission.problem : undefined;
}

/** The comparison in a hello, if it is about this process and not about an earlier one of this node. */
export function comparisonIn({ comparison }: Hello, own: Hello): Comparison | undefined {
  return comparison?.run === own.run ? comparison : undefined;
}
