import { expect, it } from 'vitest';
import { describeNoMatch } from '../../../src/cli/log/selection-flags.ts';
import { MatchCount } from '../../../src/inspect/log/entry/selection.ts';

it.each([
  [{ where: 'kind == "put"' }, ' Try --kind put.'],
  [{ kind: ['command'] }, ' Commands from the CLI and the library have the kind session.'],
  [{ kind: ['command', 'session'] }, ''],
  [{ where: 'key == "put"' }, ''],
])('explains why %j matches nothing', (request, hint) => {
  expect(describeNoMatch(request, new MatchCount())).toBe(`0 of 0 entries match.${hint}`);
});
