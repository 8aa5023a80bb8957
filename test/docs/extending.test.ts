import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { toSlashPath } from '../../src/lib/sys/platform/files.ts';
import { codeIn, proseOf, ROOT, readDocument } from './markdown.ts';

const paths = ['src', 'test', 'scripts'].flatMap((top) =>
  readdirSync(join(ROOT, top), { recursive: true, encoding: 'utf8' }).map((name) => `/${top}/${toSlashPath(name)}`),
);
const sources = paths.filter((path) => /^\/src\/.*\.tsx?$|^\/test\/layering/.test(path));
// A comment may outlive the name that it mentions.
const words = new Set(
  sources.flatMap((path) =>
    readDocument(path)
      .replace(/^\s*(\/\/|\/?\*).*/gm, '')
      .match(/\w+/g),
  ),
);

function isMissing(code: string): boolean {
  if (/^[\w.-]+(\/[\w.-]+)+$|^[\w-]+\.tsx?$/.test(code) && !code.endsWith('NAME.ts'))
    return !paths.some((path) => path.endsWith(`/${code}`));
  return /^\w*[A-Z][\w.]*$/.test(code) && code.split('.').some((name) => !words.has(name));
}

it('every file, folder and name in the guide to extending raft exists', () => {
  const codes = codeIn(proseOf(readDocument('docs/internals/extending.md')));
  expect(codes.length).toBeGreaterThan(100);
  expect(codes.filter(isMissing)).toEqual([]);
});

it.each(['BuiltInMachine.apply', 'Machine.noSuchMember', 'node/join/join-cluster.ts', 'nowhere.ts', 'NO_SUCH_LIST'])(
  '%s would be found missing',
  (code) => expect(isMissing(code)).toBe(true),
);
