import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

/** m3 stopped at revision 8 (index 16), and m1 went on to revision 14. */
const MEMBERS = fixturePath('etcd/lagging');

const diff = (args: string, cwd = MEMBERS) => raft(['log', 'diff', '--keys', ...args.split(' ')], { cwd });

/** Copies both members, and replaces bytes in the database of m3. */
function corrupt(oldText: string, newText: string): string {
  const cwd = temporaryDirectory();
  cpSync(MEMBERS, cwd, { recursive: true });
  const file = join(cwd, 'm3/member/snap/db');
  writeFileSync(file, readFileSync(file, 'latin1').replaceAll(oldText, newText), 'latin1');
  return cwd;
}

describe('raft log diff --keys', () => {
  it('does not take lag for a difference', async () => {
    const { code, stdout, stderr } = await diff('m1 m3');
    expect([code, stdout]).toEqual([0, 'No key differs between m1 (revision 8) and m3 (revision 8).\n']);
    expect(stderr).toContain('m3 is 6 revisions behind m1');
    expect(stderr).toContain('raft log diff --keys m3 m1@rev:14');
  });

  it('names a value that is corrupt in a member that lags', async () => {
    const { code, stdout } = await diff('m1 m3', corrupt('blue-value', 'blue-velue'));
    expect(code).toBe(3);
    expect(stdout).toContain('/app/color  "blue-value" -> "blue-velue", although both are from revision 2\n');
  });

  it('names a key in which only the version differs', async () => {
    const { stdout } = await diff('m1 m3', corrupt('\x20\x01\x2a\x0ablue', '\x20\x07\x2a\x0ablue'));
    expect(stdout).toContain('rewritten  /app/color  version: 1 -> 7\n');
  });

  it.each(['m3 m1@rev:14', 'm3/member/snap/db m1', 'm1@16 m1'])('lists what changed: %s', async (args) => {
    const { code, stdout } = await diff(args);
    expect(code).toBe(3);
    expect(stdout.split('\n').slice(0, -3)).toEqual([
      'removed    /app/gone  "soon"',
      'rewritten  /app/lock  revision: 5 -> 12, version: 1 -> 2, lease: 1c46a2b26af7eb02 -> 0',
      'added      /app/new  "here"',
      'changed    /app/size  "small" -> "large"',
      // Another key that is not UTF-8 has the same text, and did not change.
      'changed    /bin/\uFFFD  "one" -> "three"',
      'changed    /registry/secrets/shop/db  (masked)',
    ]);
  });

  it('prints JSON for a prefix, with secrets only if they are asked for', async () => {
    const args = 'm1@rev:8 m1 --prefix /registry/ --json';
    const { stdout } = await diff(`${args} --secrets`);
    expect(
      stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    ).toMatchObject([
      { type: 'difference', op: 'changed', before: { value: 'DUMMY-old' }, after: { value: 'DUMMY-new' } },
      { type: 'summary', before: { revision: 8 }, after: { revision: 14 }, added: 0, changed: 1 },
    ]);
    expect((await diff(args)).stdout).toMatch(/^(?!.*DUMMY).*"changed":1/s);
  });

  it('reads a packed backup, and a file with an @ in its name', async () => {
    const cwd = temporaryDirectory();
    cpSync(fixturePath('etcd/backup.db'), join(cwd, 'a@1'));
    cpSync(fixturePath('etcd/backup.db.zip'), join(cwd, 'b.zip'));
    expect((await diff('a@1 b.zip', cwd)).stdout).toMatch(/^No key differs between a@1 \(revision 36\)/);
  });

  it('compares backups of Nomad', async () => {
    const { stdout } = await diff('nomad.snap nomad-redacted.snap', fixturePath('backups'));
    expect(stdout).toContain('removed    default/nomad/jobs/web  52 bytes\n');
  });

  it('does not take a revision that Vault has not recorded for a difference', async () => {
    const { stdout } = await diff('v1@20 v1', fixturePath('vault'));
    expect(stdout).toContain(': 14 keys added, 1 key removed, 2 keys changed.');
  });

  it.each(['m1', 'm1@rev:99 m1', 'm1@99 m1', 'm1@soon m1', 'm1 ../../backups/consul.snap'])(
    'refuses %s',
    async (args) => {
      expect(await diff(args)).toMatchObject({ code: 2, stdout: '' });
    },
  );
});
