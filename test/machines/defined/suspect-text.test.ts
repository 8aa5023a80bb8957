import { expect, it } from 'vitest';
import queue from '../../../examples/queue/queue.ts';
import { list } from '../../../examples/shared-list/list.ts';
import { describeSuspectCommands } from '../../../src/machines/defined/suspect-text.ts';

/** A test runner would rewrite a real function, and drop its comments. */
const describeText = (source: string) =>
  describeSuspectCommands(Object({ name: 'shop', commands: { buy: { toString: () => source } } }));

it.for<[string, string]>([
  ['buy(state) { state.at = new Date(); }', 'new Date(now)'],
  ['s=>s.at=+new Date', 'new Date(now)'],
  ['(s) => { s.url = "http://a"; s.at = new Date( /* now */ ).toISOString(); }', 'new Date(now)'],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: It is the text of a command.
  ['(s) => `//${Math.random()}`', 'Math.random. If'],
  ['(s) => s.ids.push(crypto.randomUUID())', 'randomUUID. If'],
  ['(state, n) => ({ ...state, total: n })', 'in place'],
  ['s=>({...s})', 'in place'],
  ['function (all) {\n  return {\n    // The next state\n    ...all,\n    n: 1,\n  };\n}', 'in place'],
  ['buy($list, item) { return [...$list, item]; }', 'in place'],
])('warns of %s', ([source, advice]) => {
  expect(describeText(source)).toEqual([expect.stringMatching(/^The command shop\.buy /)]);
  expect(describeText(source)[0]).toContain(advice);
});

it.for([
  '(s, _, { now }) => new Date(now)',
  '(s) => [new DateRange(), new Date.Range(), Date.now()]',
  '(s) => { // not new Date()\n /* nor Math.random() or randomUUID() */ }',
  '(s) => { throw new Error("Do not send Math.random() or " + `new Date()` + /randomUUID/); }',
  '(state) => ({ ...state.settings, a: 1 })',
  '(state, row) => ({ ...row, id: state.next++ })',
  '(s, rows) => { s.rows = rows.map(s => ({ ...s, a: 1 })); }',
  '(s, rows) => { s.rows = rows.map((s, i) => ({ ...s, i })); }',
  '(ids) => [...ids].sort()',
  '(state) => { const copy = { ...state, a: 1 }; }',
])('accepts %s', (source) => {
  expect(describeText(source)).toEqual([]);
});

it('names each mistake of a command once', () => {
  expect(describeText('() => [new Date(), new Date(), Math.random()]')).toHaveLength(2);
});

it('accepts the examples', () => {
  expect([queue, list].flatMap((machine) => describeSuspectCommands(Object(machine)))).toEqual([]);
});
