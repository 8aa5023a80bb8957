import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { LIBRARY_PAGE, OPAQUE_TYPES, renderLibraryPage } from '../../scripts/reference/pages.ts';
import { buildReportSchema, SCHEMA_FILE } from '../../scripts/reference/report-schema.ts';
import * as library from '../../src/index.ts';
import { codeIn, readDocument, tableIn } from './markdown.ts';

const page = readFileSync(LIBRARY_PAGE, 'utf8');
const schema = JSON.parse(readFileSync(SCHEMA_FILE, 'utf8'));

it('the generated references are current (npm run reference makes them so)', () => {
  expect(page).toBe(renderLibraryPage());
  expect(schema).toEqual(buildReportSchema());
});

it('the library reference has every function and class, and the methods of the client', () => {
  const names = Object.keys(library).filter((name) => !OPAQUE_TYPES.has(name));
  expect(names.filter((name) => !new RegExp(`^### (function )?${name}$`, 'm').test(page))).toEqual([]);
  expect(page).toMatch(/^- `get\(key: string.*\n {2}Reads the value of a key/m);
});

it('the reference of an overloaded function begins with its basic form', () => {
  expect(page).toMatch(/^### function defineMachine\n\nDefines a state machine for/m);
  expect(page.match(/^function startNode/gm)).toHaveLength(2);
});

it('the library reference opens with the everyday API, and leaves out the internal types', () => {
  for (const name of ['function createClient', 'KeyValueCalls', 'function withLock', 'function testStore'])
    expect(page.split(/^## /m)[1]).toContain(`### ${name}\n`);
  for (const name of ['Contact', 'CoreEvent', 'KvItem']) expect(page).not.toContain(`### ${name}\n`);
  expect(page.split('Report an invalid command in the response')).toHaveLength(2);
});

it('the library reference describes all options that it names, except those of low-level calls', () => {
  const [common = ''] = page.split('\n## Low-level servers\n');
  const options = new Set(common.match(/\b[A-Z]\w+Options\b/g));
  expect(options.size).toBeGreaterThan(15);
  // Only the library uses the calls that have these: the constructor of errors, and two members of `Credentials`.
  const undescribed = ['RaftErrorOptions', 'ClientTlsOptions', 'AgentOptions'];
  expect([...options].filter((name) => !page.includes(`\n### ${name}\n`))).toEqual(undescribed);
});

it('the page about reports names the definitions of each command in the schema', () => {
  const rows = tableIn(readDocument('docs/reference/reports.md'), 'reports');
  const listed = rows.map(([command, names = '']) => [command, codeIn(names)]);
  const defined = Object.entries(schema.properties).map(([command, line]) => [
    `\`raft ${command}\``,
    JSON.stringify(line).match(/(?<=definitions\/)\w+/g),
  ]);
  expect(listed).toEqual(defined);
});

it('the schema has the comments of fields and of alternatives', () => {
  const shown = /^\$ jq '\.definitions\.(\w+)\.properties\.(\w+)' .*?\n(.*?)```/ms.exec(
    readDocument('docs/reference/reports.md'),
  );
  const [, definition = '', field = '', output = ''] = shown ?? [];
  expect(schema.definitions[definition].properties[field]).toEqual(JSON.parse(output));
  expect(schema.definitions.ProblemKind.anyOf).toContainEqual({
    description: 'The file has no valid frame.',
    enum: ['not-a-log'],
  });
  expect(JSON.stringify(schema.definitions.BackupLine)).toContain('Entries were missed');
});
