import { spawn } from 'node:child_process';
import { mkdir, open, symlink } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { quoteShellArg } from '../../../src/lib/text/quote.ts';
import { ROOT } from '../../docs/markdown.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { TestCluster } from './cluster-runner.ts';
import { startRaft } from './runner.ts';

/** A situation, and what its user types. DIR, TLS and SERVER stand for the flags that find the cluster. */
interface Row {
  readonly when: string;
  /** Commands that cause it. */
  readonly given?: readonly string[];
  readonly typed: readonly string[];
  /** What is printed, without the flags that find the cluster. A busy machine may have more to report. */
  readonly prints: readonly string[];
  /** The nodes that are stopped after all of that was pasted. */
  readonly leavesStopped?: readonly string[];
}

/** Each begins with the cluster that the one before has left. */
const ROWS: readonly Row[] = [
  {
    when: 'a cluster has started',
    typed: ['cluster up -n 3 --tls --base-port 0 --detach DIR'],
    prints: ['kv put greeting hello', 'kv get greeting', 'status', 'log inspect node1', 'cluster down'],
    leavesStopped: ['node1', 'node2', 'node3'],
  },
  {
    when: 'it is stopped',
    typed: ['status DIR', 'kv get greeting TLS'],
    prints: ['cluster start node1 node2 node3', 'cluster start'],
  },
  {
    when: 'a node must not run',
    typed: ['log repair node2 --apply DIR'],
    prints: ['cluster stop node2', 'log verify DIR/node2'],
    leavesStopped: ['node2'],
  },
  {
    when: 'a node is down',
    typed: ['status TLS', 'top --once TLS', 'leader transfer node2 TLS'],
    prints: ['cluster start node2'],
  },
  {
    when: 'a node is paused',
    given: ['cluster pause node2'],
    typed: ['status DIR'],
    prints: ['cluster resume node2'],
  },
  {
    when: 'a node is cut off',
    given: ['cluster partition node3'],
    typed: ['status DIR', 'cluster status DIR'],
    prints: ['cluster heal'],
  },
  {
    when: 'a majority is down',
    given: ['cluster kill node2 node3'],
    typed: ['kv put a 1 --timeout 1 SERVER', 'upgrade finish --timeout 1 TLS', 'status DIR'],
    prints: ['status', 'cluster start node2 node3', 'recover plan'],
  },
  {
    when: 'a node has no vote',
    given: ['cluster add reader --learner'],
    typed: ['leader transfer reader SERVER'],
    prints: ['config promote reader'],
  },
  {
    when: 'a node was removed',
    given: ['cluster stop reader', 'config remove reader'],
    typed: ['status DIR', 'cluster start reader DIR'],
    prints: ['cluster remove reader'],
  },
  {
    when: 'a log is damaged',
    given: ['cluster stop node2', 'DAMAGE node2'],
    typed: ['log verify node2 DIR', 'log repair node2 DIR'],
    prints: ['log repair DIR/node2', 'log repair DIR/node2 --from DIR/node1', 'node rejoin --data-dir DIR/node2'],
  },
  {
    when: 'a snapshot was restored',
    given: ['snapshot save a.snapshot'],
    typed: ["snapshot restore a.snapshot --peers 1=https://127.0.0.1:PORT -o 'new nodes'"],
    prints: ['tls init', 'tls issue --node 1 --host 127.0.0.1'],
  },
  {
    when: 'the command line is wrong',
    typed: ['kv putt a b DIR', 'log diff node1 DIR', 'config set node1 node1 TLS', 'leader transfer nobody SERVER'],
    prints: ['kv put a b', 'log diff node1 node2 node3', 'config get'],
  },
  {
    when: 'most nodes are lost for good',
    given: ['cluster down'],
    typed: ['recover plan node1 DIR'],
    prints: ['cluster down', 'recover apply node1'],
    leavesStopped: ['node1', 'node2', 'node3'],
  },
];

let cluster: TestCluster;
let cwd: string;
let env: Readonly<Record<string, string>>;

beforeAll(async () => {
  cluster = await TestCluster.create("Ann's cluster with a name that is too long for one line of a small terminal");
  cwd = dirname(cluster.dir);
  await mkdir(join(cwd, 'bin'));
  await symlink(join(ROOT, 'bin/run.js'), join(cwd, 'bin/raft'));
  env = { PATH: [join(cwd, 'bin'), process.env.PATH].join(delimiter), HOME: cwd };
});

afterAll(() => cluster[Symbol.asyncDispose]());

interface Typed {
  readonly code: number | null;
  readonly output: string;
}

/** Types a line in a shell. When a node runs in the foreground, this presses Ctrl-C. */
function type(line: string): Promise<Typed> {
  const shell = spawn('bash', ['-c', line], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'], detached: true });
  let output = '';
  const take = (text: string): void => {
    const before = output;
    output += text;
    const runs = / listens on /;
    if (runs.test(output) && !runs.test(before)) process.kill(-(shell.pid ?? 0), 'SIGINT');
  };
  shell.stdout.setEncoding('utf8').on('data', take);
  shell.stderr.setEncoding('utf8').on('data', take);
  return new Promise((resolve, reject) => {
    shell.once('error', reject);
    shell.once('close', (code) => resolve({ code, output }));
  });
}

/** The flags that find the cluster, by their names in the table. */
async function places(): Promise<Readonly<Record<string, string>>> {
  const dir = `--dir ${quoteShellArg(cluster.dir)}`;
  const tls = `--tls ${quoteShellArg(join(cluster.dir, 'tls/admin.pem'))}`;
  const { url } = await cluster.node('node1').catch(() => ({ url: '' }));
  return { DIR: dir, TLS: `${dir} ${tls}`, SERVER: `--server ${url} ${tls}` };
}

/** The commands in an output, as a person copies them: whole lines, or the end of a line in a node's log. */
function commandsIn(output: string): readonly string[] {
  const whole = output.replaceAll(/ \\\n */g, ' ');
  const copied = [...whole.matchAll(/^(?: *|\S+ (?:info|warn) .*?: )(raft .*)$/gm)];
  return copied.map(([, command = '']) => command);
}

/** A printed command as the table has it. */
function short(command: string): string {
  return command
    .replace(/^raft /, '')
    .replaceAll(/ --(dir|server|tls) ('([^']|'\\'')*'|\S+)/g, '')
    .replaceAll(quoteShellArg(cluster.dir).slice(0, -1), 'DIR')
    .replaceAll(/(DIR\/\w+)'/g, '$1');
}

/** Overwrites a few bytes in the middle of a log. */
async function damage(name: string): Promise<void> {
  const { dataDir } = await cluster.node(name);
  await using file = await open(join(dataDir, 'log/00000000000000000001.log'), 'r+');
  await file.write('XXXX', 100);
}

/** Some exit codes say what a command has found. On a busy machine, a transfer may take too long. */
function codesOf(command: string): readonly number[] {
  if (/^raft (status|leader transfer)/.test(command)) return [0, 69];
  return command.startsWith('raft log') ? [0, 65] : [0];
}

async function paste(command: string): Promise<void> {
  expect(command, 'a placeholder').not.toMatch(/ [A-Z]{2,}\b/);
  const { code, output } = await type(command);
  expect(codesOf(command), `${command}\n${output}`).toContain(code);
}

async function stopped(): Promise<readonly string[]> {
  const { nodes } = await cluster.read();
  const states = await Promise.all(nodes.map(({ name }) => cluster.process(name)));
  return nodes.filter((_, at) => states[at]?.state !== 'running').map(({ name }) => name);
}

describe('every printed command can be pasted', () => {
  it.each(ROWS)('when $when', async ({ given = [], typed, prints, leavesStopped = [] }) => {
    const place = await places();
    const [port] = await reservePorts(1);
    const lineOf = (words: string): string =>
      `raft ${words.replace('PORT', String(port)).replace(/\b(DIR|TLS|SERVER)$/, (name) => place[name] ?? '')}`;
    for (const cause of given) {
      if (cause.startsWith('DAMAGE ')) await damage(cause.slice('DAMAGE '.length));
      else expect(await type(lineOf(`${cause} DIR`))).toMatchObject({ code: 0 });
    }

    const answers = await Promise.all(typed.map((words) => type(lineOf(words))));
    const commands = [...new Set(answers.flatMap(({ output }) => commandsIn(output)))];

    expect(commands.map(short)).toEqual(expect.arrayContaining([...prints]));
    for (const command of commands) await paste(command);
    expect(await stopped()).toEqual(leavesStopped);
  });

  it('when a node that runs by itself has a blank in its name', async () => {
    await paste(`raft cluster start ${(await places()).DIR}`);
    const { DIR, SERVER } = await places();
    const authority = join(cluster.dir, 'tls');
    await paste(`raft tls issue --node 9 --host 127.0.0.1 --ca ${quoteShellArg(authority)}`);
    const [port] = await reservePorts(1);
    const { url } = await cluster.node('node1');
    const flags = {
      id: '9',
      name: 'my laptop',
      'data-dir': join(cwd, 'my data'),
      listen: `127.0.0.1:${port}`,
      tls: join(authority, 'node-9.pem'),
      join: url,
    };
    const words = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
    const node = startRaft(['node', 'run', ...words, '--standby']);
    onTestFinished(() => void node.child.kill('SIGKILL'));

    const [add = ''] = commandsIn(await node.line(/waiting to be added/));
    await paste(add);
    await paste(`raft config set node1 --learner 'my laptop' --yes ${SERVER}`);
    const [promote = ''] = commandsIn((await type(`raft leader transfer 'my laptop' ${SERVER}`)).output);
    await paste(promote);
    await paste(`raft config remove 'my laptop' ${DIR}`);
    const rejoin = commandsIn((await node.ended).stdout).at(-1) ?? '';
    await paste(rejoin);

    expect([add, promote, rejoin].map(short)).toEqual([
      `config add https://127.0.0.1:${port}`,
      "config promote 'my laptop'",
      `node rejoin --data-dir ${quoteShellArg(join(cwd, 'my data'))}`,
    ]);
  });
});
