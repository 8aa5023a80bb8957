import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { createInitialMember } from '../../support/initial-member.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';
import { type Ended, type RunningCommand, startRaft } from './runner.ts';

/** What `expected.json` says of a damaged log. */
interface Expected {
  readonly kind?: string;
  readonly offset?: number;
  readonly fatal: boolean;
  readonly goodEntriesBefore?: number;
  readonly goodEntriesAfter?: number;
}

const EXPECTED: Readonly<Record<string, Expected>> = JSON.parse(
  await readFile(fixturePath('damaged-log/expected.json'), 'utf8'),
);

/** Damage that a node mends, and damage that it refuses. test/inspect goes through all of them. */
const NAMES = ['torn-tail', 'bitflip-command'];

const SEGMENT = join('log', '00000000000000000001.log');

/** Two of these are never there: the node waits for them, and has nothing that it may believe alone. */
let ports: readonly number[];
/** A data directory that a node has made and left. */
const template = join(temporaryDirectory(afterAll), 'node');

beforeAll(async () => {
  ports = await reservePorts(3);
  await createInitialMember(template, '1', listPeers());
  const node = run(template);
  await node.line(/ listens on /);
  node.child.kill('SIGTERM');
  expect((await node.ended).code).toBe(0);
  await rm(join(template, 'commit'), { force: true });
});

function listPeers(): string {
  return ports.map((port, at) => `${at + 1}=http://127.0.0.1:${port}`).join(',');
}

function run(dataDir: string): RunningCommand {
  return startRaft(['node', 'run', '--id', '1', '--data-dir', dataDir, '--peers', listPeers(), '--keep-damaged']);
}

/** Whether a node starts on a data directory; it is stopped again. Else what it says. */
async function starts(dataDir: string): Promise<true | Ended> {
  const node = run(dataDir);
  const listens = await node.line(/ listens on /).then(
    () => true,
    () => false,
  );
  if (!listens) return await node.ended;
  node.child.kill('SIGTERM');
  await node.ended;
  return true;
}

/** The data directory of a node whose log is a fixture. */
async function nodeWith(name: string): Promise<string> {
  const directory = temporaryDirectory();
  const node = join(directory, 'node');
  await cp(template, node, { recursive: true });
  await cp(fixturePath(`damaged-log/${name}.log`), join(node, SEGMENT));
  return node;
}

describe('a node whose log is damaged', () => {
  it.each(NAMES)('%s: is told to be, is refused or mended, and starts', async (name) => {
    const node = await nodeWith(name);
    const { kind, offset, fatal } = requirePresent(EXPECTED[name], name);
    const [verified, inspected, planned] = await Promise.all([
      raft(['log', 'verify', node, '--json']),
      raft(['log', 'inspect', node]),
      raft(['log', 'repair', node, '--json']),
    ]);

    expect(verified.code).toBe(fatal ? 65 : 0);
    const { problems } = JSON.parse(verified.stdout);
    expect(problems[0]).toMatchObject({ problem: kind, offset, fatal });
    const weight = fatal ? ', fatal' : ', not fatal';
    expect(inspected.stdout).toMatch(new RegExp(`${offset}  !! ${kind}: .*${weight}`));
    expect([inspected.code, planned.code]).toEqual([0, 0]);
    const [plan] = planned.stdout.split('\n');
    const verdict = fatal ? 'repairable' : 'whole';
    expect(JSON.parse(plan ?? '')).toMatchObject({ type: 'plan', verdict });
    const bytes = await readFile(join(node, SEGMENT));
    expect(bytes).toEqual(await readFile(fixturePath(`damaged-log/${name}.log`)));
    if (fatal) expect(await starts(node)).toMatchObject({ code: 65 });

    const applied = await raft(['log', 'repair', node, '--apply']);

    expect(applied.code).toBe(0);
    expect(await starts(node)).toBe(true);
  });
});

it('the commands that pass over a suspect tail say so', async () => {
  const node = await nodeWith('bad-last-frame');
  expect(await raft(['log', 'verify', node])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(': SUSPECT TAIL'),
  });
  for (const command of [['state'], ['blame', 'k21'], ['repair']])
    expect((await raft(['log', ...command, node])).stderr).toContain('is damaged or incomplete');
  expect((await raft(['recover', 'plan', node])).stdout).toContain('suspect tail');
});
