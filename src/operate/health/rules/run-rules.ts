import { suggest } from '../../../lib/text/suggestion.ts';
import type { Finding, Suggestion } from '../finding.ts';
import type { ObservedNode } from '../observation.ts';
import type { Problem } from '../overview.ts';

export interface SuggestionContext {
  /** Whether `raft cluster` can start and stop the nodes. */
  readonly isLocal: boolean;
  /** The certificate directory of a local cluster. */
  readonly tlsDirectory?: string | undefined;
}

/**
 * Runs health rules in order, and returns their findings as problems. `diagnosed` holds the nodes that earlier rules
 * have reported, so that a rule can skip the symptoms of a known cause.
 */
export function runRules<Rule>(
  rules: readonly Rule[],
  applyRule: (rule: Rule, diagnosed: ReadonlySet<ObservedNode>) => readonly Finding[],
  context: SuggestionContext,
): readonly Problem[] {
  const diagnosed = new Set<ObservedNode>();
  const findings: Finding[] = [];
  for (const rule of rules) {
    const ruleFindings = applyRule(rule, diagnosed);
    findings.push(...ruleFindings);
    for (const node of ruleFindings.flatMap(({ nodes }) => nodes)) diagnosed.add(node);
  }
  return findings.map(({ code, nodes, message, suggestions, delayMs }) => ({
    code,
    message,
    nodes: nodes.map(({ name }) => name),
    suggestions: suggestions.flatMap((each) => formatSuggestion(each, context) ?? []),
    ...(delayMs === undefined ? {} : { delayMs }),
  }));
}

/** Builds a suggested `raft` command, or its fallback text if it needs a local cluster or a CA and there is none. */
function formatSuggestion(suggestion: Suggestion, { isLocal, tlsDirectory }: SuggestionContext): string | undefined {
  if (typeof suggestion === 'string') return suggestion;
  if ('nonLocalText' in suggestion) return isLocal ? undefined : suggestion.nonLocalText;
  if ('localCommand' in suggestion) return isLocal ? suggestion.localCommand : suggestion.fallbackText;
  const { authorityCommand, fallbackText } = suggestion;
  return tlsDirectory === undefined ? fallbackText : suggest(authorityCommand, [tlsDirectory]);
}
