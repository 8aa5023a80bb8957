import { expect, it } from 'vitest';
import { escapeControlCharacters, escapeMultilineText } from '../../../src/lib/text/terminal-escape.ts';

it.each(['👨\u200D👩\u200D👧', '👩🏽\u200D🚀', '🏳\uFE0F\u200D🌈'])('keeps the joiners inside %s', (emoji) => {
  expect(escapeControlCharacters(`\u001b${emoji}\n`)).toBe(`.${emoji}.`);
  expect(escapeMultilineText(`\u001b${emoji}\n\t`)).toBe(`.${emoji}\n\t`);
});

it.each([
  ['a\u200Db', 'a.b'],
  ['1\u200D2', '1.2'],
  ['\u200D👩\u200D', '.👩.'],
  ['👩\u200Dx\u200D💻', '👩.x.💻'],
  ['👩\u200D\u200D💻', '👩..💻'],
  ['👩\u202E💻\u200B👩\u200D💻', '👩.💻.👩\u200D💻'],
])('replaces every other invisible character in %j', (text, escaped) => {
  expect(escapeControlCharacters(text)).toBe(escaped);
});
