import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

it.each([
  [[], ['', 'user/']],
  [['--depth=2'], ['', 'user/1/']],
  [['--separators=.'], ['', 'user.']],
])('log stats %j counts keys by the prefixes %j, and lists the terms without entries', async (flags, names) => {
  const path = join(temporaryDirectory(), 'a.log');
  const entries = entriesOf([
    [1, 'put user/1/name ann'],
    [4, 'put user.2 eve'],
  ]);
  writeFileSync(path, encodeFrames(entries));
  const { prefixes, emptyTerms } = JSON.parse((await raft(['log', 'stats', path, '--json', ...flags])).stdout);

  expect(prefixes.map(({ name }: { readonly name: string }) => name).toSorted()).toEqual(names);
  expect(emptyTerms).toEqual([{ from: '2', to: '3' }]);
});
