// A shell on the operator's workstation, with a copy of `deploy` and the commands of the guides.

import { cpSync, mkdirSync, mkdtempSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { requirePresent } from '../../src/lib/assert.ts';
import { blocksOf, ROOT, readDocument } from '../docs/markdown.ts';
import { eventually } from '../support/eventually.ts';

const CLUSTER_DIR = requirePresent(process.env.TEST_CLUSTER_DIR, 'the directory of the cluster');
const WAIT_MS = 300_000;

export class Operator {
  readonly directory = mkdtempSync(join(CLUSTER_DIR, 'workstation-'));
  /** The shell variable of that name. */
  manifests = 'deploy/kubernetes';

  constructor() {
    cpSync(join(ROOT, 'deploy'), join(this.directory, 'deploy'), { recursive: true });
    mkdirSync(join(this.directory, 'bin'));
    symlinkSync(join(ROOT, 'bin/run.js'), join(this.directory, 'bin/raft'));
  }

  /** Returns what a script prints, and throws if it fails. */
  async read(script: string): Promise<string> {
    const env = { manifests: this.manifests, ROOT, PATH: `${this.directory}/bin:${process.env.PATH}` };
    const options = { cwd: this.directory, env, all: true, stdin: 'ignore' } as const;
    return (await execa('bash', ['-e', '-o', 'pipefail', '-c', script], options)).all;
  }

  /** Like `read`, and shows the script and its output, so that a run can be read as a transcript. */
  async run(script: string): Promise<string> {
    process.stdout.write(`\n${new Date().toISOString()} $ ${script.trim()}\n`);
    const output = await this.read(script);
    process.stdout.write(`${output}\n`);
    return output;
  }

  /** Runs a block of a guide. `value` replaces the example that its first line assigns to a variable. */
  async follow(heading: string, position = 0, value?: string): Promise<string> {
    const text = readBlock(heading, position);
    return this.run(value === undefined ? text : text.replace(/(?<=^\w+=).*/, value));
  }

  async readField(objects: string, path: string): Promise<string> {
    return this.read(`kubectl get ${objects} -o jsonpath='{${path}}'`);
  }

  async switchHost(host: string, state: 'on' | 'off'): Promise<void> {
    await this.run(`"$ROOT/test/kubernetes/cluster" host "$TEST_CLUSTER_DIR" ${state} ${host.replace('host-', '')}`);
  }
}

/** `heading` is one of the containers guide, or `FILE#HEADING`. */
export function readBlock(heading: string, position: number): string {
  const [file, title] = heading.includes('#') ? heading.split('#') : ['containers.md', heading];
  const section = readDocument(`docs/guides/${file}`).split(`# ${title}\n`)[1]?.split('\n#')[0] ?? '';
  return requirePresent(blocksOf(section)[position], `block ${position} of ${heading}`).text;
}

/** Polls slowly, because each attempt starts processes. */
export function waitUntil<T>(what: string, attempt: () => Promise<T | false>): Promise<T> {
  return eventually(what, () => sleep(2_000).then(attempt), WAIT_MS);
}
