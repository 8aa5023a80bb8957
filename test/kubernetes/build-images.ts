// Writes the root directories of this version's image and of the last release's, each under its tag.

import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { requirePresent } from '../../src/lib/assert.ts';
import { readDocument } from '../docs/markdown.ts';
import { LAST_RELEASE, loadLastRelease } from '../support/old-release.ts';

const directory = requirePresent(process.argv[2], 'the output directory');
const current = join(directory, JSON.parse(readDocument('package.json')).version);
const previous = join(directory, LAST_RELEASE);

await execa('npm', ['run', 'single-file', '--', '--unpacked', current], { stdio: 'inherit' });
const { program } = await loadLastRelease();
cpSync(current, previous, { recursive: true });
rmSync(join(previous, 'opt/raft/dist'), { recursive: true });
cpSync(join(program, '../..'), join(previous, 'opt/raft'), { recursive: true });
await execa('chmod', ['-R', 'a+rX', previous]);
