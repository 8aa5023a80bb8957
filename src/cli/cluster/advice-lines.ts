// Lays out advice, so that the steps to take and their alternatives look different.

import type { Step } from '../../operate/advice/steps.ts';
import type { SuggestionRenderer } from '../render-suggestions.ts';

/** Returns indented lines. `suggestions` are those of `steps`, and perhaps sentences between them. */
export function renderSteps(
  steps: readonly Step[],
  render: SuggestionRenderer,
  suggestions: readonly string[] = steps.flatMap((step) => step.suggestions),
): readonly string[] {
  const alternatives = steps.filter(({ isFallback }) => isFallback);
  const rest = [...suggestions];
  for (const line of alternatives.flatMap((step) => step.suggestions)) rest.splice(rest.lastIndexOf(line), 1);
  const lines = rest.map((line) => render(`  ${line}`));
  if (alternatives.length === 0) return lines;
  const heading = alternatives.filter(hasIntro).length > 1 ? '  Alternatives:' : '  Alternative:';
  return [...lines, heading, ...alternatives.map((step) => renderAlternative(step, render))];
}

function renderAlternative(step: Step, render: SuggestionRenderer): string {
  const text = step.suggestions.map((line) => render(`    ${line}`)).join('\n');
  // A command keeps its line to itself, so that it can be pasted.
  return hasIntro(step) ? `  - ${text.trimStart()}` : text;
}

function hasIntro({ command, suggestions: [first = ''] }: Step): boolean {
  return command === null || !first.startsWith(command);
}
