// Does what the README shows, in terminals of 80 by 24. A test runs it, and so does the script for the pictures.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { execa } from 'execa';
import type { ClusterOverview } from '../../src/operate/health/overview.ts';
import { blocksOf, readDocument } from '../docs/markdown.ts';
import { waitUntilCalm } from './calm.ts';
import { eventually } from './eventually.ts';
import { PtyTerminal } from './pty-terminal.ts';

const RAFT = join(import.meta.dirname, '../../bin/raft');
const README_LINES = blocksOf(readDocument('README.md')).flatMap(({ text }) => text.split(/\n| && /));
const NO_DEADLINE = ['--timeout', '100'];
/** Each poll starts a process, whose CPU time would show in the charts. */
const POLL_MS = 2_000;

interface StoryOptions {
  /** An empty directory. The caller stops the cluster in it. */
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** How many writes to wait for before the leader is killed, and again after. */
  readonly writes: number;
  readonly onScreen?: (name: string, terminal: PtyTerminal) => void;
}

export class ReadmeStory {
  readonly #options: StoryOptions;

  constructor(options: StoryOptions) {
    this.#options = options;
  }

  async play(): Promise<void> {
    await this.#type('raft cluster up -n 5 --detach', '--base-port', '0');
    await this.#type("raft command 'put color blue'", ...NO_DEADLINE);
    await this.#open('raft top', async (top) => {
      await top.shows(/Writes are accepted.*Store: /s);
      const bench = this.#type('raft bench --rate 200 --duration 40 &');
      const [{ stdout }] = await Promise.all([bench, this.#watchFailover(top)]).finally(() => bench.kill());
      assert.match(stdout, /longest gap/);
    });

    await this.#type('raft cluster start');
    for (const change of ['raft leader transfer node5', 'raft config set node1 node2 node3']) {
      await this.#type(change, ...NO_DEADLINE);
      await waitUntilCalm(this.#options);
    }
    await this.#open('raft log inspect node1.log', async (inspector) => {
      await inspector.shows((text) => text.includes('quit') && !text.includes('indexing'));
      inspector.type('/remove\r');
      await inspector.shows(/> *\d+ .*remove node4, remove node5/);
      this.#options.onScreen?.('members', inspector);
    });

    // A node that is stopped before it has exited by itself starts once more, to learn of its removal.
    await eventually('the removed nodes exit', async () =>
      (await this.#readStatus()).nodes.slice(3).every(({ state }) => state === 'stopped'),
    );
    await this.#type('raft cluster down');
    const { stderr } = await this.#type('raft cluster up --detach');
    assert.doesNotMatch(stderr, /Waiting for .*node[45]/);
    const voters = (await this.#readStatus()).nodes.filter(({ part }) => part === 'voter').map(({ name }) => name);
    assert.deepEqual(voters, ['node1', 'node2', 'node3']);
    assert.equal((await this.#type('raft kv get color', ...NO_DEADLINE)).stdout, 'blue');
  }

  async #watchFailover(top: PtyTerminal): Promise<void> {
    await this.#waitForWrites();
    const [killed] = /node\d/.exec((await this.#type('raft cluster kill leader')).stdout) ?? [];
    await this.#waitForWrites();
    await top.shows(new RegExp(`Writes are accepted.*╰ [^\\n]*Last outage.*${killed} +down`, 's'));
    this.#options.onScreen?.('failover', top);
    top.type('e');
    const rows = [
      // If a voter has just stalled, it cannot date its last contact, and the polls give the length.
      'Outage: no (leader for|writes for about) [\\d.]+ m?s',
      `event before: ${killed} `,
      `new leader: (?!${killed})node\\d`,
    ];
    await top.shows(new RegExp(rows.join('.*\\n.*')));
    this.#options.onScreen?.('outage', top);
    const [, term] = /> \S+ +Outage.*\n.*\n.*new leader: .*in term (\d+)/.exec(top.text) ?? [];
    assert(term, `No outage is selected:\n${top.text}`);
    top.type('\r');
    await top.shows(new RegExp(`> +\\d+ +${term} .*noop \\(new leader\\)`));
    top.type('q');
    await top.shows(new RegExp(`> \\S+ +Outage.*\\n.*\\n.*in term ${term}\\b`));
    top.type('q');
    await top.shows(/q quit/);
  }

  async #waitForWrites(): Promise<void> {
    const readIndex = async () => Math.max(...(await this.#readStatus()).nodes.map((node) => node.commitIndex ?? 0));
    const goal = (await readIndex()) + this.#options.writes;
    await eventually('the load is committed', async () => (await delay(POLL_MS).then(readIndex)) >= goal);
  }

  async #readStatus(): Promise<ClusterOverview> {
    const { cwd, env } = this.#options;
    return JSON.parse((await execa(RAFT, ['status', '--json'], { cwd, env, reject: false })).stdout);
  }

  #type(line: string, ...flags: readonly string[]) {
    const { cwd, env } = this.#options;
    return execa(RAFT, [...splitReadmeLine(line), ...flags], { cwd, env, stdin: 'ignore' });
  }

  async #open(line: string, use: (terminal: PtyTerminal) => Promise<void>): Promise<void> {
    const terminal = new PtyTerminal(splitReadmeLine(line), { ...this.#options, columns: 80, rows: 24 });
    try {
      await use(terminal);
      terminal.type('q');
      assert.equal((await terminal.left()).code, 0);
    } finally {
      terminal.close();
    }
  }
}

/** Returns the arguments of a command, which must be in the README. */
function splitReadmeLine(line: string): readonly string[] {
  assert(README_LINES.includes(line), `The README lacks: ${line}`);
  return [...line.matchAll(/'(.*?)'|[^\s&]+/g)].map(([word, quoted]) => quoted ?? word).slice(1);
}
