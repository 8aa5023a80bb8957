import { rewriteForPods } from '../../advice/pod-wording.ts';
import type { PlannedStep, Step } from '../../advice/steps.ts';
import { type Surroundings, wordStep } from '../../advice/wording.ts';
import { type Finding, PLANNED_STEPS, type Suggestion } from '../finding.ts';
import type { ObservedNode } from '../observation.ts';
import type { Problem } from '../overview.ts';

/**
 * Runs health rules in order. `diagnosed` holds the nodes that earlier rules have reported, so that a rule can skip the
 * symptoms of a known cause.
 */
export function runRules<Rule>(
  rules: readonly Rule[],
  applyRule: (rule: Rule, diagnosed: ReadonlySet<ObservedNode>) => readonly Finding[],
): readonly Finding[] {
  const diagnosed = new Set<ObservedNode>();
  const findings: Finding[] = [];
  for (const rule of rules) {
    const ruleFindings = applyRule(rule, diagnosed);
    findings.push(...ruleFindings);
    for (const node of ruleFindings.flatMap(({ nodes }) => nodes)) diagnosed.add(node);
  }
  return findings;
}

export function toProblem(
  { code, nodes, message, suggestions, delayMs }: Finding,
  surroundings: Surroundings,
): Problem {
  return {
    code,
    message,
    nodes: nodes.map(({ name }) => name),
    suggestions: suggestions.flatMap((each) => formatSuggestion(each, surroundings)),
    ...(delayMs === undefined ? {} : { delayMs }),
  };
}

/** Lists the steps among the suggestions of `findings`, in the order in which they are shown. */
export function listSteps(findings: readonly Finding[], surroundings: Surroundings): readonly Step[] {
  return findings.flatMap(({ suggestions }, problem) =>
    suggestions.filter(isStep).map((step) => ({ ...wordStep(step, surroundings), problem })),
  );
}

function formatSuggestion(suggestion: Suggestion, surroundings: Surroundings): readonly string[] {
  if (suggestion === PLANNED_STEPS) return [];
  const { pods } = surroundings;
  if (typeof suggestion === 'string') return [pods === undefined ? suggestion : rewriteForPods(suggestion, pods)];
  if ('forPod' in suggestion) {
    const pod = pods?.names.get(suggestion.url);
    return pod === undefined ? formatSuggestion(suggestion.otherwise, surroundings) : suggestion.forPod(pod);
  }
  if (isStep(suggestion)) return wordStep(suggestion, surroundings).suggestions;
  return [surroundings.isLocal ? suggestion.localCommand : suggestion.fallbackText];
}

function isStep(suggestion: Suggestion): suggestion is PlannedStep {
  return typeof suggestion === 'object' && 'action' in suggestion;
}
