import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const SOURCES = join(import.meta.dirname, '../../../src');
/** Stands for a value that is computed. Like a placeholder, it need not be valid. */
const UNKNOWN = 'VALUE';

// An interactive zsh has no comments: an apostrophe would swallow the next command, and text after `;` would run.
it.for(['foreign/etcd/startup', 'foreign/hashicorp/startup'])(
  'the comments in the recovery steps of %s have no shell syntax',
  (directory) => {
    const comments = readdirSync(join(SOURCES, directory)).flatMap((name) => {
      const text = readFileSync(join(SOURCES, directory, name), 'utf8').replaceAll(/\$\{.*?\}/g, UNKNOWN);
      return Array.from(text.matchAll(/(['"`])(?:(?!\1).)*?(# .*?)\1/g), (match) => match[2] ?? '');
    });

    expect(comments.length).toBeGreaterThan(10);
    expect(comments.filter((comment) => /['"`;&|<>()*?!]/.test(comment.replaceAll(/"[^"]*"/g, '')))).toEqual([]);
  },
);
