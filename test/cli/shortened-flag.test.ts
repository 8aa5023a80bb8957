import { expect, it } from 'vitest';
import { type Failure, HELP_SUGGESTION } from '../../src/cli/failure.ts';
import { addUsageSuggestions } from '../../src/cli/unknown-command.ts';

it.each([
  ['--election-timeout=1000', 'election-timeout-ms'],
  ['--elect', 'election-timeout-ms'],
  ['--dir', 'data-dir'],
])('suggests a flag for %s', (typed, meant) => {
  const flags = Object({ timeout: {}, 'data-dir': {}, 'election-timeout-ms': {} });
  const failure: Failure = Object({ suggestions: [HELP_SUGGESTION] });

  const { suggestions } = addUsageSuggestions(failure, { flags: [typed] }, Object({ id: 'top', args: {}, flags }), []);

  expect(suggestions).toContain(`Did you mean --${meant}?`);
});
