import { rewriteForPods } from '../../advice/pod-wording.ts';
import type { PlannedStep, Step } from '../../advice/steps.ts';
import { STOP_WARNING, type StepContext, wordStep } from '../../advice/wording.ts';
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

export function toProblem({ code, nodes, message, suggestions, delayMs }: Finding, context: StepContext): Problem {
  return {
    code,
    message,
    nodes: nodes.map(({ name }) => name),
    suggestions: suggestions.flatMap((each) => formatSuggestion(each, context)),
    ...(delayMs === undefined ? {} : { delayMs }),
  };
}

/** Lists the steps among the suggestions of `findings`, in the order in which they are shown. */
export function listSteps(findings: readonly Finding[], context: StepContext): readonly Step[] {
  return findings.flatMap(({ suggestions }, problem) =>
    suggestions.filter(isStep).map((step) => ({ ...wordStep(step, context), problem })),
  );
}

function formatSuggestion(suggestion: Suggestion, context: StepContext): readonly string[] {
  if (suggestion === PLANNED_STEPS) return [];
  const { pods } = context;
  if (typeof suggestion === 'string') return [pods === undefined ? suggestion : rewriteForPods(suggestion, pods)];
  if ('forPod' in suggestion) {
    const pod = pods?.names.get(suggestion.url);
    return pod === undefined ? formatSuggestion(suggestion.otherwise, context) : suggestion.forPod(pod);
  }
  if ('restart' in suggestion)
    return [...(context.isDataAtRisk ? [STOP_WARNING] : []), ...formatSuggestion(suggestion.restart, context)];
  if (isStep(suggestion)) return wordStep(suggestion, context).suggestions;
  return [context.isLocal ? suggestion.localCommand : suggestion.fallbackText];
}

function isStep(suggestion: Suggestion): suggestion is PlannedStep {
  return typeof suggestion === 'object' && 'action' in suggestion;
}
