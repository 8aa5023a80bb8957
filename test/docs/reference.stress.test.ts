import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { renderReferencePages } from '../../scripts/reference/pages.ts';
import * as library from '../../src/index.ts';
import { readDocument } from './markdown.ts';

it('the generated references are current (npm run reference makes them so)', () => {
  for (const [path, text] of renderReferencePages()) expect(readFileSync(path, 'utf8'), path).toBe(text);
});

it('the library reference has every function and class, and the methods of the client', () => {
  const page = readDocument('docs/reference/library.md');
  expect(Object.keys(library).filter((name) => !new RegExp(`^### (function )?${name}$`, 'm').test(page))).toEqual([]);
  expect(page).toMatch(/^- `get\(key: string.*\n {2}Reads the value of a key/m);
});

it('the reference of an overloaded function begins with its basic form', () => {
  expect(readDocument('docs/reference/library.md')).toMatch(/^### function defineMachine\n\nDefines a state machine/m);
});

it('the library reference opens with the everyday API, and ends with the internal types', () => {
  const sections = readDocument('docs/reference/library.md').split(/^## /m).slice(1);
  for (const name of ['function createClient', 'KeyValueCalls', 'function withLock', 'function testStore'])
    expect(sections[0]).toContain(`### ${name}\n`);
  for (const name of ['Contact', 'CoreEvent', 'KvItem']) expect(sections.at(-1)).toContain(`### ${name}\n`);
});
