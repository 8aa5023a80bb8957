import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { ALONE_WARNING } from '../../../src/cli/log/diff-lines.ts';
import { raft } from '../../e2e/commands/in-process.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { KUBERNETES_MEMBER_ID, WalWriter } from '../support/etcd-wal.ts';
import { fixturePath, unpackFixture } from '../support/fixtures.ts';

const WAL = 'member/wal/0000000000000000-0000000000000000.wal';
const PAGE_BYTES = 4096;

/** Makes members whose database and log end with entry 61. */
function createMembers(...names: string[]) {
  const cwd = temporaryDirectory();
  for (const name of names) cpSync(fixturePath('etcd/kubernetes'), join(cwd, name), { recursive: true });
  return { cwd, log: (...args: string[]) => raft(['log', ...args], { cwd }) };
}

function buildLog(lastIndex: number, commitIndex: number, missingIndex = 0): Uint8Array {
  const writer = new WalWriter().begin(KUBERNETES_MEMBER_ID).snapshot(0, 0);
  for (let index = 1; index <= lastIndex; index++) {
    if (index === missingIndex) continue;
    // In a log that reaches the database, an invented put would show that the database has lost a write.
    if (index <= 61 && lastIndex >= 61) writer.entry(index, 1, new Uint8Array());
    else writer.put(index, 1);
  }
  return writer.state(1, commitIndex).file();
}

it('leads with a salvage if a damaged log has commits that no intact data has', async () => {
  const { cwd, log } = createMembers('damaged', 'behind');
  writeFileSync(join(cwd, 'damaged', WAL), buildLog(70, 70, 30));
  writeFileSync(join(cwd, 'behind', WAL), buildLog(65, 65));
  mkdirSync(join(cwd, 'empty'));
  const [alone, compared] = await Promise.all([
    log('diff', '--alone', 'damaged'),
    log('diff', 'behind', 'damaged', 'empty'),
  ]);
  expect(alone).toMatchObject({ code: 65, stdout: expect.stringContaining('raft log salvage damaged --output') });
  expect(compared.stdout).toMatch(/raft log salvage damaged behind --output.*raft log diff --alone behind/s);
  expect(alone.stdout + compared.stdout).not.toMatch(/--skip-hash-check|--force-new-cluster/);
});

it('lists the entries that a recovery drops, from the longest log', async () => {
  const { cwd, log } = createMembers('a', 'b');
  writeFileSync(join(cwd, 'a', WAL), buildLog(65, 65));
  writeFileSync(join(cwd, 'b', WAL), buildLog(67, 63));
  const [complete, alone, compared] = await Promise.all([
    log('diff', '--alone', 'a'),
    log('diff', '--alone', 'b'),
    log('diff', 'a', 'b'),
  ]);
  expect(complete.stdout).not.toContain('raft log inspect');
  expect(alone.stdout).toMatch(/acknowledged.*raft log inspect b --from 64\n.*recover from b/s);
  expect(compared.stdout).toMatch(/raft log inspect b --from 66\n.*recover from a/s);
});

/** Matches the flag in a command, but not in a comment. */
const FORCES_NEW_CLUSTER = /^[^#\n]*--force-new-cluster/m;

it('restores a database that is ahead of the commit index, because older versions of etcd would diverge', async () => {
  const { cwd, log } = createMembers('ahead', 'level');
  writeFileSync(join(cwd, 'ahead', WAL), buildLog(61, 60));
  writeFileSync(join(cwd, 'level', WAL), buildLog(61, 61));
  const [ahead, level] = await Promise.all([log('diff', '--alone', 'ahead'), log('diff', '--alone', 'level')]);

  expect(level.stdout).toMatch(FORCES_NEW_CLUSTER);
  expect(ahead.code).toBe(0);
  expect(ahead.stdout).not.toMatch(FORCES_NEW_CLUSTER);
  expect(ahead.stdout).toMatch(/etcdutl snapshot restore ahead\/member\/snap\/db --skip-hash-check --bump-revision/);
  expect(ahead.stdout).toMatch(/--initial-cluster [^, ]+ .*etcdctl member add.*Writes after entry 61 are lost/s);
});

it('only warns from etcd 3.6 on, because just one of those releases would diverge', async () => {
  const { cwd, log } = createMembers('m');
  const path = join(cwd, 'm/member/snap/db');
  writeFileSync(path, readFileSync(path, 'latin1').replaceAll('clusterVersion3.5.0', 'clusterVersion3.6.0'), 'latin1');
  writeFileSync(join(cwd, 'm', WAL), buildLog(61, 60));

  expect((await log('diff', '--alone', 'm')).stdout).toMatch(/upgrade etcd first.*--force-new-cluster/s);
  expect((await log('verify', 'm/member/snap/db')).stdout).not.toContain('former members');
});

it('says to remove the learners that --force-new-cluster may keep', async () => {
  const { cwd, log } = createMembers('m');
  expect((await log('diff', '--alone', 'm')).stdout).not.toContain('keeps learners');

  // Another member becomes a learner. The padding keeps the length of its record.
  const path = join(cwd, 'm/member/snap/db');
  const database = readFileSync(path, 'latin1').replaceAll(/(\w{16})\{"id":\d+/g, (text, id) =>
    id === KUBERNETES_MEMBER_ID.toString(16) ? text : `${id}{"isLearner":true`.padEnd(text.length),
  );
  writeFileSync(path, database, 'latin1');
  expect((await log('diff', '--alone', 'm')).stdout).toMatch(
    /keeps learners.*member remove.*\n.*add the other members/,
  );
});

it("needs no quorum to clear an only member's alarm, and warns that a restore keeps it", async () => {
  const { cwd, log } = createMembers();
  unpackFixture('etcd/alarmed.tar.br', cwd);
  expect((await log('verify', 'alarmed')).stdout).toContain('NOSPACE alarm.\nStart etcd. Then free space');

  rmSync(join(cwd, 'alarmed/member/wal'), { recursive: true });
  expect((await log('diff', '--alone', 'alarmed')).stderr).toMatch(
    /snapshot restore.*NOSPACE alarm can survive.* raft status --server http:\S+:58023$/ms,
  );
});

it('warns that every restore of one file gets the same token', async () => {
  const { stdout } = await createMembers('m').log('verify', 'm/member/snap/db');
  expect(stdout).toMatch(/--initial-cluster-token restored-\w+\n.*If an earlier restore used this token/s);
});

function unpackOldMembers() {
  const members = createMembers();
  unpackFixture('etcd/old-versions.tar.br', members.cwd);
  return members;
}

it.each([
  ['crashed-3.4', 'm2', /3\.4 has no etcdutl/],
  ['lease-3.4', 'm1', /3\.4 has no etcdutl/],
  ['joined-3.5', 'm2', /drops all keys of the v2 API/],
])('restores %s as the only member, under its own name', async (member, name, note) => {
  const { stdout } = await unpackOldMembers().log('diff', '--alone', member);

  expect(stdout).not.toMatch(FORCES_NEW_CLUSTER);
  expect(stdout).toMatch(note);
  expect(stdout).toMatch(new RegExp(`--name ${name} .* --initial-cluster ${name}=[^,]+ --initial-cluster-token`));
});

it('says where to get etcdutl for the restore of a salvaged 3.4 member', async () => {
  const { cwd, log } = unpackOldMembers();
  writeFileSync(join(cwd, 'crashed-3.4/member/snap/db'), Buffer.alloc(32_768, 'X'));

  expect((await log('verify', 'crashed-3.4')).stdout).toMatch(/raft log salvage .*3\.4 has no etcdutl/s);
});

it('ends each block of commands with a blank line', async () => {
  const { cwd, log } = unpackOldMembers();
  writeFileSync(join(cwd, 'crashed-3.4/member/snap/db'), Buffer.alloc(32_768, 'X'));

  expect((await log('verify', 'crashed-3.4')).stdout).toMatch(/Replace this one:\n( {2}.*\n)+\nIf quorum/);
  expect((await log('diff', '--alone', 'joined-3.5')).stdout).toMatch(/\n {2}.*\n\nWrites after/);
});

it('restores a member under its ID if no file shows its name', async () => {
  const { cwd, log } = unpackOldMembers();
  const path = join(cwd, 'joined-3.5', WAL);
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill('X', bytes.indexOf('m2'), bytes.indexOf('m2') + 2));

  expect((await log('verify', 'joined-3.5')).stdout).toMatch(/--name (3fa50c82611c4e44) .* --initial-cluster \1=/);
});

it('ignores the old members that a restore with etcd 3.4 leaves in the database', async () => {
  const { cwd, log } = unpackOldMembers();
  // The log loses its end, including the entry that added the second member.
  writeFileSync(join(cwd, 'restored-3.4', WAL), readFileSync(join(cwd, 'restored-3.4', WAL)).fill(0, 1024));
  const { stdout } = await log('verify', 'restored-3.4');
  expect(stdout).toMatch(/Replace this one.*member add m2 .*--initial-cluster "\$\{CLUSTER:/s);
  expect(stdout).not.toContain('It is the only member');

  rmSync(join(cwd, 'restored-3.4/member/wal'), { recursive: true });
  expect((await log('diff', '--alone', 'restored-3.4')).stderr).toMatch(/--initial-cluster "\$\{CLUSTER:/);
  expect((await log('verify', 'restored-3.4/member/snap/db')).stdout).toContain('The members are not known.');
});

it('restores no former member that has another address', async () => {
  const { cwd, log } = createMembers();
  unpackFixture('etcd/former-member.tar.br', cwd);
  const onlyNew = /--name new .* --initial-cluster new=[^,]+ --initial-cluster-token/;
  const { stdout } = await log('verify', 'data');
  expect(stdout).toContain('It is the only member');
  expect(stdout).toMatch(onlyNew);
  const salvage = await log('salvage', 'data', '--output', 'rescued.db');
  expect(salvage.stdout).toMatch(onlyNew);
  expect(salvage.stdout).not.toContain('former members');
  expect((await log('verify', 'data/member/snap/db')).stdout).toContain('can list former members');

  rmSync(join(cwd, 'data/member/wal'), { recursive: true });
  expect((await log('diff', '--alone', 'data')).stderr).toMatch(/--initial-cluster "\$\{CLUSTER:/);
  expect((await log('diff', '--alone', 'data')).stderr).toMatch(/# CLUSTER=\S*new=/);
});

it('never restores unknown members under a token that an earlier restore may have used', async () => {
  const { cwd, log } = unpackOldMembers();
  writeFileSync(join(cwd, 'restored-3.4', WAL), readFileSync(join(cwd, 'restored-3.4', WAL)).fill(0, 1024));
  expect((await log('verify', 'restored-3.4')).stdout).toMatch(
    /, cluster (\w+),.*--initial-cluster-token restored-\1 /s,
  );

  rmSync(join(cwd, 'restored-3.4/member/wal'), { recursive: true });
  expect((await log('diff', '--alone', 'restored-3.4')).stderr).toMatch(/--initial-cluster-token "\$\{TOKEN:/);
  expect((await log('verify', 'restored-3.4/member/snap/db')).stdout).toContain('add an --initial-cluster-token');
});

it("leaves kubeadm's --initial-cluster to the operator if the members are unknown", async () => {
  const { cwd, log } = unpackOldMembers();
  cpSync(join(cwd, 'restored-3.4'), join(cwd, 'var/lib/etcd'), { recursive: true });
  writeFileSync(join(cwd, 'var/lib/etcd', WAL), readFileSync(join(cwd, 'restored-3.4', WAL)).fill(0, 1024));
  mkdirSync(join(cwd, 'etc/kubernetes/manifests'), { recursive: true });
  writeFileSync(join(cwd, 'etc/kubernetes/manifests/etcd.yaml'), '');
  const { stdout } = await log('verify', 'var/lib/etcd');

  expect(stdout).toMatch(/Set --initial-cluster in \S+ to the value above/);
  expect(stdout).not.toContain('--initial-cluster=');
});

it.each([
  ['k3s', 'var/lib/rancher/k3s/server/db/etcd', 'other', /upgrade etcd first.*--cluster-reset/s],
  ['OpenShift', 'var/lib/etcd', 'etc/kubernetes/manifests/etcd-pod.yaml', /upgrade etcd first.*quorum-restore/s],
])('warns on %s if the database is ahead of the commit index', async (_, dataDirectory, marker, advice) => {
  const { cwd, log } = createMembers(dataDirectory);
  writeFileSync(join(cwd, dataDirectory, WAL), buildLog(61, 60));
  mkdirSync(dirname(join(cwd, marker)), { recursive: true });
  writeFileSync(join(cwd, marker), '');

  expect((await log('diff', '--alone', dataDirectory)).stdout).toMatch(advice);
});

it('warns about old versions if it cannot see the database, as with --wal-dir', async () => {
  const { cwd, log } = unpackOldMembers();
  renameSync(join(cwd, 'crashed-3.4/member/wal'), join(cwd, 'wal'));

  expect((await log('diff', '--alone', 'wal')).stdout).toMatch(/upgrade etcd first.*--force-new-cluster/s);
});

it('advises against a rebuild without a quorum if the damaged database is ahead of the commit index', async () => {
  const { cwd, log } = unpackOldMembers();
  const path = join(cwd, 'crashed-3.4/member/snap/db');
  const keyPage = 3;
  writeFileSync(path, readFileSync(path).fill(0, keyPage * PAGE_BYTES, (keyPage + 1) * PAGE_BYTES));
  const [verified, alone] = await Promise.all([log('verify', 'crashed-3.4'), log('diff', '--alone', 'crashed-3.4')]);

  expect(verified.stdout).toMatch(/--alone crashed-3.4` instead: a rebuild would drop.*rebuild its database/s);
  expect(alone.stdout).toContain('raft log salvage crashed-3.4');
  expect(alone.stdout).not.toContain('rebuild');
});

it('rebuilds a damaged database, and says what a lone survivor needs afterwards', async () => {
  const { cwd, log } = createMembers('m');
  writeFileSync(join(cwd, 'm/member/snap/db'), Buffer.alloc(8192, 1));
  for (const { stdout } of await Promise.all([log('diff', '--alone', 'm'), log('verify', 'm')]))
    expect(stdout).toMatch(/rebuild its database.*does not restore it.*raft log diff --alone m`/s);
});

it('shows how to recover from a member without a log, and warns against starting it', async () => {
  const { cwd, log } = createMembers('no-log', 'intact');
  rmSync(join(cwd, 'no-log/member/wal'), { recursive: true });
  const [alone, compared] = await Promise.all([log('diff', '--alone', 'no-log'), log('diff', 'no-log', 'intact')]);
  expect(alone).toMatchObject({ code: 65, stderr: expect.stringContaining('restore no-log/member/snap/db') });
  expect(compared).toMatchObject({ code: 65, stderr: expect.stringContaining('recover from intact') });
  expect(alone.stderr).toContain(ALONE_WARNING);
  expect(alone.stderr.replace(ALONE_WARNING, '') + compared.stderr).not.toMatch(/raft log diff|Replace this one/);
  for (const { stderr } of [alone, compared]) expect(stderr).toContain('Do not start etcd on no-log');
});

it('salvages the damaged database of a member without a log, if it is the newest', async () => {
  const { cwd, log } = createMembers('no-log', 'a', 'b');
  rmSync(join(cwd, 'no-log/member/wal'), { recursive: true });
  const database = readFileSync(join(cwd, 'no-log/member/snap/db'));
  const page = Math.floor(database.lastIndexOf('by the next leader') / PAGE_BYTES) * PAGE_BYTES;
  writeFileSync(join(cwd, 'no-log/member/snap/db'), database.fill(0, page, page + PAGE_BYTES));
  for (const name of ['a', 'b']) {
    rmSync(join(cwd, name, 'member/snap'), { recursive: true });
    writeFileSync(join(cwd, name, WAL), buildLog(50, 50));
  }
  const [text, json] = await Promise.all([log('diff', 'a', 'no-log'), log('diff', 'a', 'b', 'no-log', '--json')]);
  expect(text.stderr).toContain('raft log salvage no-log a --output');
  expect(JSON.parse(json.stdout)).toMatchObject({ continueWith: null, newerButDamaged: ['no-log'] });
});

it('prefers a rebuild to a salvage that keeps no more, in any order of arguments', async () => {
  const { cwd, log } = createMembers('bad-log', 'bad-db');
  const wal = readFileSync(join(cwd, 'bad-log', WAL));
  wal.write('by the last leader', wal.indexOf('by the next leader'));
  writeFileSync(join(cwd, 'bad-log', WAL), wal);
  for (const name of ['bad-log', 'bad-db']) writeFileSync(join(cwd, name, 'member/snap/db'), Buffer.alloc(8192, 1));
  for (const { stdout } of await Promise.all([log('diff', 'bad-log', 'bad-db'), log('diff', 'bad-db', 'bad-log')]))
    expect(stdout).toMatch(/bad-db is damaged.*rebuild its database/s);
});

it('salvages a copy of `member` itself, not a data directory that the user must name', async () => {
  const { cwd, log } = createMembers('m');
  writeFileSync(join(cwd, 'm', WAL), buildLog(70, 70, 30));
  renameSync(join(cwd, 'm/member'), join(cwd, 'copy'));
  expect((await log('diff', '--alone', 'copy')).stdout).toContain('raft log salvage copy/wal --output');
});

it('a salvage reports a value that the log corrects, and its output has keys but no index', async () => {
  const { cwd, log } = createMembers('intact', 'flipped');
  const database = join(cwd, 'flipped/member/snap/db');
  const bytes = readFileSync(database);
  bytes.write('by the last leader', bytes.indexOf('by the next leader'));
  writeFileSync(database, bytes);
  const [intact, flipped] = await Promise.all(
    ['intact', 'flipped'].map((name) => log('salvage', name, '-o', `${name}.db`)),
  );
  expect(intact?.stdout).not.toContain('corrupt');
  expect(flipped?.stdout).toMatch(/corrupt in a database/);
  expect(readFileSync(join(cwd, 'flipped.db')).includes('last leader')).toBe(false);
  expect((await log('state', 'flipped.db')).stdout).toMatch(/^\d+ keys in this database:/);
});

it('state and blame say if they show a write that a recovery would drop', async () => {
  const { cwd, log } = createMembers('m');
  rmSync(join(cwd, 'm/member/snap'), { recursive: true });
  writeFileSync(join(cwd, 'm', WAL), buildLog(5, 4));
  const commands = ['state m', 'blame k5 m', 'state m --at 4', 'blame k4 m'];
  const results = await Promise.all(commands.map((command) => log(...command.split(' '))));
  expect(results.map(({ code }) => code)).toEqual([0, 0, 0, 0]);
  expect(results.map(({ stderr }) => stderr.includes('entries after index 4'))).toEqual([true, true, false, false]);
});

it('state counts an entry as committed if the database has applied it', async () => {
  const { cwd, log } = createMembers('m');
  writeFileSync(join(cwd, 'm', WAL), buildLog(61, 60));
  const { stdout, stderr } = await log('state', 'm');
  expect(stdout).toContain('as of index 61');
  expect(stderr).not.toContain('committed');
});
