// Lays out advice, so that the steps to take and their alternatives look different.

import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import type { Step } from '../../operate/advice/steps.ts';
import type { ClusterOverview, Problem } from '../../operate/health/overview.ts';
import type { Adviser } from '../io/advice.ts';
import { type Output, renderOutput } from '../io/output.ts';

/** A problem that was merged or shortened for display has no steps, and so no alternatives. */
export function renderAdvice(problem: Problem, { problems, steps = [] }: ClusterOverview, render: Adviser): Output {
  const own = steps.filter((step) => step.problem === problems.indexOf(problem));
  return renderSteps(own, render, problem.suggestions);
}

/** Returns indented lines. `suggestions` are those of `steps`, and perhaps sentences between them. */
export function renderSteps(
  steps: readonly Step[],
  render: Adviser,
  suggestions: readonly string[] = steps.flatMap((step) => step.suggestions),
): Output {
  const alternatives = steps.filter(
    (step) => step.isFallback && step.suggestions.every((line) => suggestions.includes(line)),
  );
  const rest = [...suggestions];
  for (const line of alternatives.flatMap((step) => step.suggestions)) rest.splice(rest.lastIndexOf(line), 1);
  const lines = rest.map((line) => render(`  ${escapeLineBreaks(line)}`));
  if (alternatives.length === 0) return lines;
  const heading = alternatives.filter(hasIntro).length > 1 ? '  Alternatives:' : '  Alternative:';
  return [...lines, heading, ...alternatives.map((step) => renderAlternative(step, render))];
}

function renderAlternative(step: Step, render: Adviser): Output {
  const lines = step.suggestions.map((line) => render(`    ${escapeLineBreaks(line)}`));
  // A command keeps its line to itself, so that it can be pasted.
  return hasIntro(step) ? (surface) => `  - ${renderOutput(lines, surface).trimStart()}` : lines;
}

function hasIntro({ command, suggestions: [first = ''] }: Step): boolean {
  return command === null || !first.startsWith(command);
}
