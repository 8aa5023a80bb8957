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
  expect(page).toMatch(/^- `get\(key: string.*\n {2}Reads a key/m);
});

it('the reference of an overloaded function begins with its basic form', () => {
  expect(readDocument('docs/reference/library.md')).toMatch(/^### function defineMachine\n\nDefines a state machine/m);
});
