// OpenSSL reads the system's clock, so libfaketime moves it for every process, also for those that are running.

import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { copyFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS } from '../../../src/lib/time.ts';
import { eventually } from '../../support/eventually.ts';
import { requireProgram } from '../../support/programs.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { createEnvironment, raft, startRaft } from '../commands/runner.ts';

const NODES = ['node-1', 'node-2', 'node-3'];

/** A directory with the CA in `tls`, and next to it the copies that the hosts use. Its processes share a clock. */
class Site {
  readonly cwd = temporaryDirectory();
  readonly env: Record<string, string>;

  constructor(faketime: string) {
    this.setDay(0);
    this.env = {
      LD_PRELOAD: execFileSync(faketime, ['-m', '-f', '+0', 'printenv', 'LD_PRELOAD'], { encoding: 'utf8' }).trim(),
      FAKETIME_TIMESTAMP_FILE: join(this.cwd, 'clock'),
      FAKETIME_CACHE_DURATION: '0',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      NO_FAKE_STAT: '1',
    };
  }

  setDay(day: number): void {
    writeFileSync(join(this.cwd, 'new'), `+${day}d\n`);
    renameSync(join(this.cwd, 'new'), join(this.cwd, 'clock'));
  }

  distribute(file: string): void {
    copyFileSync(join(this.cwd, 'tls', file), join(this.cwd, 'new'));
    renameSync(join(this.cwd, 'new'), join(this.cwd, file));
  }

  /** Returns the day on which the certificate in a host's file expires. */
  readLastDay(file: string): number {
    const { validTo } = new X509Certificate(readFileSync(join(this.cwd, file)));
    return Math.round((Date.parse(validTo) - Date.now()) / DAY_MS);
  }

  async run(line: string) {
    const ended = await raft(line.split(' '), this);
    expect(ended, line).toMatchObject({ code: 0 });
    return ended;
  }

  start(line: string) {
    const command = startRaft(line.split(' '), this);
    onTestFinished(() => void command.child.kill('SIGKILL'));
    return command;
  }

  curl(...args: readonly string[]): string {
    const env = { ...createEnvironment(), ...this.env };
    return execFileSync('curl', ['-sSfL', '--cacert', 'ca.crt', ...args], { cwd: this.cwd, env, encoding: 'utf8' });
  }
}

async function startCluster(site: Site): Promise<string[]> {
  const urls = (await reservePorts(NODES.length)).map((port) => `https://127.0.0.1:${port}`);
  await site.run('tls init');
  const subjects = ['--node 1', '--node 2', '--node 3', 'app --role write', 'backup --role read'];
  await Promise.all(subjects.map((subject) => site.run(`tls issue ${subject}`)));
  for (const name of [...NODES, 'app', 'backup']) site.distribute(`${name}.pem`);
  site.distribute('ca.crt');
  const peers = urls.map((url, at) => `${at + 1}=${url}`).join(',');
  const nodes = NODES.map((name, at) =>
    site.start(`node run --id ${at + 1} --data-dir ${name} --peers ${peers} --tls ${name}.pem`),
  );
  await Promise.all(nodes.map((node) => node.line(/ listens on /)));
  site.env.RAFT_SERVER = urls.join(',');
  return urls;
}

async function findExpiry(site: Site): Promise<{ message: string; suggestions: string[] } | undefined> {
  const { problems } = JSON.parse((await raft(['status', '--json', '--tls', 'app.pem'], site)).stdout);
  return problems.find(({ code }: { code: string }) => code === 'certificate-expires');
}

it('a cluster with TLS serves for eleven years, if its operator does what the warnings advise', async (context) => {
  requireProgram('curl', context);
  const site = new Site(requireProgram('faketime', context));
  const [url] = await startCluster(site);
  await site.run('kv put day 0 --tls app.pem --timeout 60');
  const backup = site.start('backup copies --tls backup.pem');
  await backup.line(/Copying/);
  let backupOutput = '';
  backup.child.stderr?.on('data', (text) => (backupOutput += text));
  const issueToken = () => site.run('tls issue robot --role read --token --days 3650');
  let token = await issueToken();
  const advised: string[] = [];
  let notes = '';
  let day = 0;

  while (day < 11 * 365) {
    backupOutput = '';
    day = site.readLastDay('node-1.pem') - 25;
    site.setDay(day);
    const put = await site.run(`kv put day ${day} --tls app.pem --timeout 60`);
    const header = `Authorization: Bearer ${token.stdout.trim()}`;
    expect(site.curl('-H', header, '--location-trusted', '--retry', '20', `${url}/kv/day`)).toBe(String(day));

    const { suggestions } = await eventually('status warns', () => findExpiry(site));
    const command = /^raft (tls renew.*?) +#/.exec(suggestions[0] ?? '')?.[1] ?? '';
    const backupWarning = await eventually('the backup warns', () => /backup\.pem expires .*/.exec(backupOutput)?.[0]);
    for (const warning of [put.stderr, backupWarning]) expect(warning).toContain(`\`raft ${command}\``);
    advised.push(command);
    notes += (await site.run(command)).stderr;
    for (const name of [...NODES, 'app', 'backup']) site.distribute(`${name}.pem`);
    if (suggestions.some((text) => text.includes('ca.crt'))) site.distribute('ca.crt');
    await eventually('the warning ends', async () => (await findExpiry(site)) === undefined || undefined);
    // Tokens give no warning. This one outlives the CA that signs it.
    if (advised.length === 5) token = await issueToken();
  }

  expect(advised.filter((command) => command !== 'tls renew')).toEqual(['tls renew --new-ca']);
  expect(notes).toMatch(
    /^Warning: The CA expires on (\S+), which cuts short .*new CA certificate before \1:[^\n]*\n$/s,
  );
  expect(token.stderr).toContain('will need a new ca.crt');
  expect(site.readLastDay('backup.pem') - day).toBe(365);
  const copied = await eventually('the backup has the last write', async () => {
    const { stdout } = await raft(['log', 'inspect', 'copies'], site);
    return stdout.includes(`"day" = "${day}"`) && stdout;
  });
  expect(copied.match(/"day" = /g)).toHaveLength(advised.length);
  expect(backup.child.exitCode).toBe(null);
});
