import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';

const read = (path: string) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8');
const { jobs } = parse(read('.github/workflows/ci.yml'));

it.each(['full', 'long'])("runs the workflow's job %s on the Node of the image", (job) => {
  expect(read('deploy/Dockerfile')).toContain(`FROM docker.io/library/${jobs[job].container.image} AS build`);
});

it('runs npm test on the oldest supported major version of Node', () => {
  const oldest = Math.min(...jobs.test.strategy.matrix.node);

  expect(JSON.parse(read('package.json')).engines.node).toBe(`>=${oldest}`);
});
