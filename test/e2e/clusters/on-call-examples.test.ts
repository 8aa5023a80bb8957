// Runs the on-call pages' commands in a shell, through one address, against nodes set up as in the deployment guide.

import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Credentials, createClient } from '../../../src/index.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { blocksOf, codeIn, proseOf, readDocument, readSection } from '../../docs/markdown.ts';
import { expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { createWorkspace } from '../../docs/workspace.ts';
import { eventually } from '../../support/eventually.ts';
import { openOneAddress } from '../../support/one-address.ts';
import { type RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';

/** These run until they are interrupted. */
const ENDLESS = /--follow|--record/;

/** What a command must print, even if its page shows no output. `expectShown` also ignores numbers. */
const OUTPUTS: readonly (readonly [command: RegExp, output: RegExp])[] = [
  [/^raft status|--all|log diff/, /node-1.*node-2.*node-3/s],
  [/log blame/, /"250" -> \(none\) by deploy-bot/],
  [/log stats/, /jobs\//],
  [/log inspect.*(--where|--since)/, /config\/limit/],
  [/--at.*--prefix[^|]*$/, /config\/limit.*250/],
  [/may-stop node-3/, /node-2 is reserved/],
];

interface Example {
  readonly command: string;
  /** The output that the page shows. */
  readonly shown?: string;
}

function findExamples(markdown: string): readonly Example[] {
  const typed = blocksOf(markdown).flatMap(({ language, text }) => (language === 'sh' ? text.split(/\n(?! )/) : []));
  // In prose, a command that names no node or address only refers to that command.
  const inline = codeIn(proseOf(markdown)).filter((code) => /^raft (?!cluster).*(node-?\d|--server )/.test(code));
  const commands = [...typed, ...inline].filter((command) => command.startsWith('raft '));
  return [...findConsoleExamples(markdown), ...commands.map((command) => ({ command }))];
}

/** The other examples of these pages work on a node's files, or in a local cluster (`local-incidents.test.ts`). */
function findOnCallExamples(): readonly Example[] {
  const findInSection = (page: string, heading: string) => {
    const examples = findExamples(readSection(page, heading));
    expect(examples, `${page}: ${heading}`).not.toEqual([]);
    return examples;
  };
  return [
    ...findInSection('docs/troubleshooting.md', 'Nodes have diverged').filter(
      ({ command }) => !/from-host|--machine/.test(command),
    ),
    ...findInSection('docs/guides/logs.md', 'Read logs from elsewhere'),
    ...findInSection('docs/troubleshooting.md', 'Undo a wrong change or delete'),
    ...findExamples(readDocument('docs/guides/monitor.md')).filter(
      ({ command, shown }) => command !== 'raft status' || shown === undefined,
    ),
  ];
}

function startShell(cwd: string, script: string, variables: Readonly<Record<string, string>> = {}) {
  const env = { PATH: `${cwd}${delimiter}${process.env.PATH}`, TMPDIR: cwd, ...variables };
  const shell = execa('sh', ['-ec', script], { cwd, env, extendEnv: false, stdin: 'ignore', all: true, reject: false });
  onTestFinished(async () => {
    shell.kill('SIGKILL');
    await shell;
  });
  return shell;
}

async function runScript(cwd: string, script: string, variables?: Readonly<Record<string, string>>): Promise<void> {
  const { exitCode, all } = await startShell(cwd, script, variables);
  expect(exitCode, `${script}\n${all}`).toBe(0);
}

/** Starts three nodes with the guide's flags and the unit's command. Loopback ports stand in for the hosts. */
async function deployNodes(cwd: string) {
  const source = readDocument('docs/guides/deploy.md') + readDocument('deploy/systemd/raft.service');
  const extract = (pattern: RegExp) => requirePresent(pattern.exec(source)?.[1], String(pattern));
  const hosts = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  await runScript(cwd, extract(/^(raft tls init\n.*)/m));
  const shells = [];
  for (const id of ['1', '2', '3']) {
    await runScript(cwd, extract(/^(raft tls issue --node .*)/m).replaceAll(/\b1\b/g, id));
    const command = extract(/^ExecStart=(.*)/m)
      .replace('/var/lib/raft', `data-${id}`)
      .replace('/etc/raft/node.pem', `tls/node-${id}.pem`)
      .replace('$RAFT_FLAGS', extract(/"RAFT_FLAGS=(.*?)"/))
      .replace('$peers', extract(/^peers=(.*)/m))
      .replaceAll('$id', id)
      .replaceAll(/10\.0\.0\.(\d):7600/g, (_, host) => hosts[host - 1] ?? '');
    shells.push(startShell(cwd, `exec ${command} ${STEADY_LEADER.flags.join(' ')}`));
  }
  return { servers: hosts.map((host) => `https://${host}`), shells };
}

async function connectWriter(cwd: string, servers: readonly string[], name: string) {
  await runScript(cwd, `raft tls issue ${name} --role write`);
  return createClient({ servers, credentials: new Credentials([join(cwd, `tls/${name}.pem`)]), timeoutMs: 60_000 });
}

it('the on-call examples run through one address of a deployed cluster', async () => {
  const examples = findOnCallExamples();
  const cwd = createWorkspace();
  const { servers, shells } = await deployNodes(cwd);
  using ann = await connectWriter(cwd, servers, 'ann');
  using job = await connectWriter(cwd, servers, 'batch-job');
  using bot = await connectWriter(cwd, servers, 'deploy-bot');
  const follower = await eventually('all nodes have applied the feature level', async () => {
    const statuses = await Promise.all(servers.map((url) => bot.status(url)));
    const isReady = statuses.every(({ level, levelMax }) => level === levelMax);
    return isReady ? servers[statuses.findIndex(({ role }) => role === 'follower')] : undefined;
  });
  const admin = join(cwd, 'tls/admin.pem');
  const cluster = { nodes: servers.map((url) => ({ url })), credentials: new Credentials([admin]) };
  const tunnel = await openOneAddress(cluster as unknown as RealCluster, [{ url: follower }]);
  const env = { ...tunnel.env, RAFT_SERVER: tunnel.url, RAFT_TLS: admin, TZ: 'UTC' };

  // The pages' incident, at their indexes. Only their times of day are replaced.
  const times = new Map([['14:00', new Date()]]);
  await runScript(cwd, 'raft backup ./backup --once', env);
  await ann.put('config/limit', '100');
  await job.put('jobs/1', 'done');
  await ann.put('config/limit', '250');
  times.set('14:05', new Date());
  await runScript(cwd, 'raft backup ./backup --once', env);
  await bot.delete('config/limit');
  await runScript(cwd, 'raft backup ./backup --once', env);
  times.set('14:10', new Date());
  await Promise.all(Array.from({ length: 500 }, (_, i) => job.put(`jobs/${i}`, 'done')));

  for (const { command, shown } of examples) {
    const typed = command.replaceAll(/\b\d\d:\d\d\b/g, (time) => times.get(time)?.toISOString() ?? time);
    const isEndless = ENDLESS.test(command);
    const shell = startShell(cwd, isEndless ? `exec ${typed}` : typed, env);
    const recording = /--record (\S+)/.exec(command)?.[1];
    if (recording !== undefined) {
      await eventually(
        'top has recorded the nodes',
        () => readFileSync(join(cwd, recording), 'utf8').includes('node-2') || undefined,
      );
      shell.kill('SIGINT');
    } else if (isEndless) shell.stdout.once('data', () => shell.kill('SIGINT'));
    const { exitCode, all } = await shell;
    const codes = isEndless ? [0, 130] : [shown?.startsWith('Error:') ? 3 : 0];
    expect.soft(codes, `${command}\n${all}`).toContain(exitCode);
    // A command mentions the size of its download only if the log is long.
    if (shown !== undefined) expectShown(all.replace(/ \([\d.]+ kB\)\.$/m, '.'), { command, shown });
    for (const [pattern, output] of OUTPUTS) if (pattern.test(command)) expect.soft(all, command).toMatch(output);
    if (/kv (put|import)/.test(command)) {
      expect(await bot.get('config/limit')).toBe('250');
      // The next example is another way to undo the same delete.
      await bot.delete('config/limit');
    }
  }
  expect(readFileSync(join(cwd, 'monday.html'), 'utf8')).toContain('<html');

  // Only a host that reaches the nodes directly learns that nothing is listening.
  shells[servers.indexOf(follower)]?.kill('SIGKILL');
  const direct = { RAFT_SERVER: servers.join(','), RAFT_TLS: admin };
  const nodeDown = findConsoleExamples(readSection('docs/troubleshooting.md', 'A node is down'));
  expect(nodeDown).not.toEqual([]);
  for (const example of nodeDown) {
    // On a busy host, a healthy node may be too slow for one `raft status`.
    const check = async () => expectShown((await startShell(cwd, example.command, direct)).all, example);
    await vi.waitFor(check, { timeout: 60_000 });
  }
});
