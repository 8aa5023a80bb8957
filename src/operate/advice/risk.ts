// The only place that decides what a step may cost, whether the planner or a health rule has given it.

import { assertNever } from '../../lib/assert.ts';
import type { PlannedStep, Risk } from './steps.ts';

/**
 * `isDataAtRisk`: nodes have diverged, or one has lost its files. Any node may then hold the only copy of an
 * acknowledged write, perhaps only in its memory.
 */
export function judgeRisk(step: PlannedStep, isDataAtRisk: boolean): Risk {
  if (step.stake !== undefined) return 'decision';
  switch (step.action) {
    case 'check':
    case 'examine':
      return 'none';
    case 'resume':
    case 'heal':
    case 'renew':
      return 'safe';
    // These rely on one node's data being as good as another's. A node that starts may replace its own.
    case 'start':
    case 'add':
    case 'stop':
    case 'transfer':
    case 'remove':
    case 'rejoin':
    case 'repair':
      return isDataAtRisk ? 'decision' : 'safe';
    case 'finish':
      return step.cause !== 'rejoin' || isDataAtRisk ? 'decision' : 'safe';
    case 'recover':
    case 'restore':
      return 'decision';
    default:
      return assertNever(step, 'action');
  }
}
