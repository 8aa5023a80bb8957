import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { raft } from '../../e2e/commands/runner.ts';
import { eventually } from '../../support/eventually.ts';
import { requireProgram } from '../../support/programs.ts';
import { ConsulServer, NomadServer, reserveServerPorts, type Server, VaultServer } from './hashicorp-servers.ts';

// The second repair needs the snapshot that the first one makes the server write.
it.for([
  { program: 'nomad', Kind: NomadServer, log: 'data/server/raft/raft.db' },
  { program: 'consul', Kind: ConsulServer, log: 'data/raft/raft.db' },
  { program: 'vault', Kind: VaultServer, log: 'data/raft/raft.db' },
])(
  'the printed commands recover $program from a lost quorum, then a destroyed log',
  async ({ program, Kind, log }, context) => {
    requireProgram(program, context);
    // In a cluster of two, each server has every committed write, and neither has a quorum alone.
    const survivor: Server = new Kind(await reserveServerPorts());
    const lost = new Kind(await reserveServerPorts());
    await survivor.bootstrapWith(lost);
    await eventually('both servers vote', async () => (await survivor.countVoters()) === 2 || undefined);
    await survivor.put('color', 'blue');
    await lost.kill();

    await recoverQuorum(survivor);
    await expectRecovered(survivor);

    await survivor.kill();
    writeFileSync(join(survivor.directory, log), Buffer.alloc(65_536), { flag: 'r+' });
    await repairStartup(survivor);
    await expectRecovered(survivor);
  },
);

it.for([
  { program: 'consul', Kind: ConsulServer, command: 'consul snapshot', snapshots: 'data/raft/snapshots' },
  { program: 'nomad', Kind: NomadServer, command: 'nomad operator snapshot', snapshots: 'data/server/raft/snapshots' },
])(
  '$program replays a complete log without its damaged snapshot',
  async ({ program, Kind, command, snapshots }, context) => {
    requireProgram(program, context);
    const server: Server = new Kind(await reserveServerPorts());
    const damageSnapshots = `for file in ${snapshots}/*/state.bin; do echo damage >> $file; done`;
    await server.start(1);
    await server.put('size', 'large');
    await server.runShell(`${command} save backup.snap`);
    await server.put('color', 'blue');
    await server.kill();
    await server.runShell(damageSnapshots);

    const verify = await raft(['log', 'verify', 'data'], { cwd: server.directory });
    expect(verify).toMatchObject({ code: 65, stdout: expect.stringContaining('move raft/snapshots aside') });
    await server.runShell(`mv ${snapshots} snapshots.damaged`);
    await server.start(1);
    await expectRecovered(server);
    expect(await server.get('size')).toBe('large');

    // A restore bypasses the log, so the log no longer has all the data.
    await server.runShell(`${command} restore backup.snap`);
    await server.put('color', 'red');
    await server.kill();
    await server.runShell(damageSnapshots);
    const afterRestore = await raft(['log', 'verify', 'data'], { cwd: server.directory });
    expect(afterRestore).toMatchObject({ code: 65, stdout: expect.not.stringContaining('snapshots aside') });
  },
);

async function recoverQuorum(server: Server): Promise<void> {
  await server.kill();
  const diff = await raft(['log', 'diff', '--alone', 'data'], { cwd: server.directory });
  expect(diff).toMatchObject({ code: 0 });
  await server.runShell(parseCommands(diff.stdout, /(?= {2}# Stop all servers)/));
  await server.start(2);
}

async function repairStartup(server: Server): Promise<void> {
  const verify = await raft(['log', 'verify', 'data'], { cwd: server.directory });
  expect(verify).toMatchObject({ code: 65 });
  const commands = parseCommands(
    verify.stdout + verify.stderr,
    /(?:from its last snapshot|recover from vault\.db).*\n/,
  );
  const [whileStopped = '', whileRunning = ''] = commands.split(/^ *# Start .*\n/m);
  await server.runShell(whileStopped);
  await server.start(1);
  await server.put('ready', 'yes');
  // That command reads the key from a terminal, and `start` has already unsealed the server.
  await server.runShell(whileRunning.replace(/^ *vault operator unseal$/m, ''));
}

async function expectRecovered(server: Server): Promise<void> {
  await server.put('shape', 'round');
  expect([await server.get('color'), await server.get('shape')]).toEqual(['blue', 'round']);
  expect(await server.countVoters()).toBe(1);
}

/** Returns the indented lines that follow `introduction`. */
function parseCommands(output: string, introduction: RegExp): string {
  const block = output.split(introduction)[1]?.match(/^( {2}.*\n)+/)?.[0];
  return requirePresent(block, `commands after ${introduction} in:\n${output}`);
}
