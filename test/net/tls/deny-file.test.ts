import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DENY_FILE_BYTES_MAX } from '../../../src/lib/limits.ts';
import {
  findUnclearLine,
  listNamesInLine,
  listPlainParts,
  parseDeniedLines,
  readDenyFile,
} from '../../../src/net/tls/deny-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

async function readNames(content: string | Buffer) {
  const file = join(temporaryDirectory(), 'denied');
  writeFileSync(file, content);
  return [...parseDeniedLines(await readDenyFile(file))];
}

const toUtf16 = (text: string) => Buffer.from(text, 'utf16le');

it.each([
  ['a byte-order mark and CRLF', '\uFEFFÉva Li\r\nann\r\n'],
  ['CR, and no final newline', 'ann\rÉva Li'],
  ['blank lines, spaces and repeats', '\n ann\t\n\nÉva Li\u00A0\nann\n'],
  ['invisible and decomposed characters', 'ann\u200B\nE\u0301va Li'],
  ['UTF-16LE', toUtf16('\uFEFFÉva Li\r\nann')],
  ['UTF-16BE', toUtf16('\uFEFFÉva Li\r\nann').swap16()],
])('reads a deny file with %s', async (_, content) => {
  expect(await readNames(content)).toEqual(['ann', 'Éva Li']);
});

it('reads an empty list, up to the size limit', async () => {
  for (const content of ['', toUtf16('\uFEFF'), ' '.repeat(DENY_FILE_BYTES_MAX)])
    expect(await readNames(content)).toEqual([]);
});

it('refuses a file that it could misread', async () => {
  await expect(readNames(Buffer.from('Éva', 'latin1'))).rejects.toThrow('neither UTF-8');
  await expect(readNames(Buffer.concat([Buffer.from('ann\n'), toUtf16('bob\n')]))).rejects.toThrow('neither UTF-8');
  await expect(readNames(' '.repeat(DENY_FILE_BYTES_MAX + 1))).rejects.toThrow('larger than');
  await expect(readDenyFile(temporaryDirectory())).rejects.toThrow('not a regular file');
});

it.each([
  ['old-job # left in May, ann says', ['old-job'], ['ann says', 'left in May']],
  ['old-job\t// left', ['old-job'], ['left']],
  ['old-job; ann', ['old-job', 'ann'], []],
  ['old-job, ann,bob,', ['old-job', 'ann', 'bob'], []],
  ['Li, Éva # left', ['Li, Éva', 'Li, Éva # left'], ['left']],
  ['team#1 # left', ['team#1'], ['1']],
  ['old-job (leaked)', ['old-job', 'old-job (leaked)'], ['leaked']],
  ['old-job\t2027-01-04', ['old-job'], ['2027-01-04']],
  ['- "old-job"', ['old-job'], []],
  ['\x1b[31mold-job\x1b[0m', ['old-job'], ['31mold-job']],
  ["'old-job.pem' # left", ['old-job', 'old-job.pem'], ['old']],
  ['ann.pem, bob.pem', ['ann', 'bob'], []],
  ['"Éva Li" # left', ['Éva Li'], ['va', 'Li']],
  ['// old-job', [], ['old-job']],
  ['# old-job, ann', [], ['old-job', 'ann', '']],
])('the line %j denies %j, but not %j', (line, denied, spared) => {
  expect(listNamesInLine(line)).toEqual(expect.arrayContaining(denied));
  expect(listNamesInLine(line).filter((name) => spared.includes(name))).toEqual([]);
});

it('a stray separator adds no name', () => {
  expect(listPlainParts('ann, ;bob, # left')).toEqual(['ann', 'bob']);
});

it.each(['ann bob', 'old-job (leaked)', 'old-job\t2027-01-04', 'tls/old-job.pem', 'ann, "bob"', 'x'.repeat(200)])(
  'the line %j is unclear',
  (line) => expect(findUnclearLine(`# Revoked clients\r\n\r\n${line}\r\n`)).toBe(3),
);

it('lines whose words are all understood are clear', () => {
  const lines = [
    'ann # left in May',
    'ann, bob; eve // left',
    '- ann',
    '"ann"',
    'ann.pem',
    'node 3',
    '"Li, Éva"',
    '---',
  ];
  expect(findUnclearLine(lines.join('\n'))).toBeUndefined();
});
