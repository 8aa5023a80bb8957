import { quoteShellArg } from '../../../lib/text/quote.ts';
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
 * Runs health rules in order, for this system or for etcd, and returns their findings as problems. `apply` calls one rule
 * with the nodes that earlier rules have named, so that the rule can skip the effects of a known cause.
 */
export function runRules<Rule, Node extends ObservedNode>(
  rules: readonly Rule[],
  nodes: readonly Node[],
  apply: (rule: Rule, explained: ReadonlySet<Node>) => readonly Finding[],
  context: SuggestionContext,
): readonly Problem[] {
  const explained = new Set<Node>();
  const findings: Finding[] = [];
  for (const rule of rules) {
    const found = apply(rule, explained);
    findings.push(...found);
    for (const node of nodes) if (found.some((finding) => finding.nodes.includes(node))) explained.add(node);
  }
  return findings.map(({ code, nodes: affected, message, next }) => ({
    code,
    message,
    nodes: affected.map(({ name }) => name),
    suggestions: next.map((each) => formatSuggestion(each, context)),
  }));
}

function formatSuggestion(next: Suggestion, { isLocal, tlsDirectory }: SuggestionContext): string {
  if ('text' in next) return next.text;
  if ('raft' in next) return `raft ${next.raft}`;
  if ('authority' in next)
    return tlsDirectory === undefined ? next.else : `raft ${next.authority} ${quoteShellArg(tlsDirectory)}`;
  return isLocal ? `raft ${next.local}` : next.else;
}
