import { readFileSync } from 'node:fs';
import { mkdir, symlink } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { blocksOf, ROOT, readDocument } from '../../docs/markdown.ts';
import { expectShown } from '../../docs/shown-output.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

// exercises.test.ts runs the rest of the page.
const [TUTORIAL = ''] = readDocument('docs/tutorial.md').split('\n## Exercises\n');

/** A command of the tutorial, with the output that the tutorial shows for it, if any. */
interface Step {
  readonly line: string;
  readonly output: string | undefined;
}

/** The commands. A text block shows the output of the command before it. */
function stepsOf(markdown: string): readonly Step[] {
  const blocks = blocksOf(markdown);
  return blocks.flatMap(({ language, text }, at) => {
    if (language !== 'sh') return [];
    const lines = text.trimEnd().split('\n');
    const next = blocks[at + 1];
    const output = next?.language === 'text' ? next.text : undefined;
    return lines.map((line, i) => ({ line, output: i === lines.length - 1 ? output : undefined }));
  });
}

const listDownNodes = (status: string) => status.match(/^node\d(?= +down )/gm) ?? [];

function readNodeUrls(cwd: string): readonly string[] {
  const { nodes } = JSON.parse(readFileSync(join(cwd, 'raft-data/cluster.json'), 'utf8'));
  return nodes.map(({ url }: { readonly url: string }) => url);
}

/** Runs a step in a shell, and compares its exit code and output with the tutorial's. */
async function checkStep({ line, output }: Step, cwd: string, env: Readonly<Record<string, string>>): Promise<void> {
  // The default ports may be in use.
  const typed = line
    .replace('cluster up -n', 'cluster up --base-port 0 -n')
    .replace(/127\.0\.0\.1:760(\d)/, (_, number) => readNodeUrls(cwd)[Number(number)] ?? '');
  const { all, exitCode } = await execa(typed, {
    cwd,
    env,
    extendEnv: false,
    shell: 'bash',
    stdin: 'ignore',
    all: true,
    reject: false,
  });
  // A slow host does not excuse this, so it fails the test even if the step is repeated.
  if (line.startsWith('raft status')) expect.soft(listDownNodes(all), all).toEqual(listDownNodes(output ?? ''));
  const subject = line.includes('ghost') ? '`ghost`' : `\`${line}\` then`;
  const [, documented = '0'] = TUTORIAL.split(`${subject} exits with code `);
  expect(exitCode, `${line}\n${all}`).toBe(Number.parseInt(documented, 10));
  if (output !== undefined) expectShown(all.replaceAll(`${cwd}/`, './'), { command: line, shown: output });
}

/** Opens a full-screen command on a terminal, and quits it. */
async function checkScreen({ line }: Step, cwd: string): Promise<void> {
  const terminal = new PtyTerminal(line.split(' ').slice(1), { columns: 120, rows: 32, cwd });
  try {
    await terminal.shows(/(node5|"green").*q quit/s);
    terminal.type('q');
    expect(await terminal.left(), line).toMatchObject({ code: 0 });
  } finally {
    terminal.close();
  }
}

/** node1 steps down 5 s after the partition. If the write comes later, as on a slow host, makes it the leader again. */
async function checkGhostWrite(step: Step, cwd: string, env: Readonly<Record<string, string>>): Promise<void> {
  let setup: readonly string[] = [];
  const attempt = async () => {
    for (const line of setup) await checkStep({ line, output: undefined }, cwd, env);
    setup = ['raft cluster heal', 'raft leader transfer node1', 'raft cluster partition node1'];
    await checkStep(step, cwd, env);
    expect((await raft(['log', 'inspect', 'node1'], { cwd })).stdout).toMatch(/"ghost"\s*$/);
  };
  await vi.waitFor(attempt, { timeout: 120_000 });
}

/** Runs the step that heals the partition, while the second terminal follows all logs. */
async function checkReplacement(terminal: PtyTerminal, heal: () => Promise<void>): Promise<void> {
  await terminal.shows(/first conflict.*!\d.*put "color" = "real" .*\n.*─ committed up to \d+ ─/s);
  terminal.type('ge');
  await terminal.shows(
    /won: committed +in node2, node3, node4, node5.*lost: from a deposed leader +in node1.*"ghost"/s,
  );
  await heal();
  await terminal.shows(/no conflict.*committed +in node1, node2, node3, node4, node5.*node1 replaced entry \d+/s);
  // The table can still show an earlier attempt that came so late that the next leader committed it.
  expect(terminal.text).not.toMatch(/╭ Entry .*ghost/s);
  terminal.type('q');
  expect(await terminal.left()).toMatchObject({ code: 0 });
}

it('docs/tutorial.md works as it is typed', async () => {
  const directory = temporaryDirectory();
  const bin = join(directory, 'bin');
  const cwd = join(directory, 'work');
  let secondTerminal: PtyTerminal | undefined;
  try {
    await Promise.all([mkdir(bin), mkdir(cwd)]);
    await symlink(join(ROOT, 'bin/run.js'), join(bin, 'raft'));
    const env = { PATH: [bin, process.env.PATH].join(delimiter), HOME: directory };
    const steps = stepsOf(TUTORIAL);
    expect(steps.length).toBeGreaterThan(10);
    for (const step of steps) {
      // Ask again, as a reader would: on a busy machine, a healthy node may be too slow for one `raft status`.
      if (step.line.startsWith('raft status')) await vi.waitFor(() => checkStep(step, cwd, env), { timeout: 60_000 });
      else if (/^raft (top|log inspect \w+)$/.test(step.line)) await checkScreen(step, cwd);
      else if (step.line.includes('ghost')) await checkGhostWrite(step, cwd, env);
      else if (step.line.endsWith('--follow')) {
        secondTerminal = new PtyTerminal(step.line.split(' ').slice(1), { columns: 80, rows: 24, cwd });
        await secondTerminal.shows(/5 logs.*no conflict ╮.*following/s);
      } else if (step.line === 'raft cluster heal')
        await checkReplacement(requirePresent(secondTerminal, 'a second terminal'), () => checkStep(step, cwd, env));
      else await checkStep(step, cwd, env);
    }
  } finally {
    secondTerminal?.close();
    await raft(['cluster', 'down'], { cwd });
  }
});
