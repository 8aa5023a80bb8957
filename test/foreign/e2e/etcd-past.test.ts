import { cpSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath, unpackFixture } from '../support/fixtures.ts';

const BACKUP = fixturePath('etcd/backup.db');
const POD = '/registry/pods/default/web-1';

describe('a backup of etcd', () => {
  it('shows an object that was deleted before it was saved', async () => {
    const { stdout } = await raft(['log', 'state', BACKUP, '--revision', '6', '--prefix', POD, '--format', 'yaml']);
    expect(parseAllDocuments(stdout).map((document) => document.toJS())).toMatchObject([
      { kind: 'Pod', metadata: { name: 'web-1', resourceVersion: '6' }, status: { phase: 'Running' } },
    ]);
  });

  it('leaves Secrets out of YAML unless they are asked for', async () => {
    const args = ['log', 'state', BACKUP, '--prefix', '/registry/secrets/', '--format', 'yaml'];
    expect(await raft(args)).toMatchObject({ code: 3, stdout: '', stderr: expect.stringContaining('add --secrets') });
    expect((await raft([...args, '--secrets'])).stdout).toContain('kind: Secret');
  });

  it('is called damaged, not foreign, if it is cut short', async () => {
    const { code, stderr } = await raft(['log', 'undelete', '-'], { input: readFileSync(BACKUP).subarray(0, 8_192) });
    expect({ code, stderr }).toEqual({ code: 65, stderr: expect.stringContaining('is damaged') });
  });

  it.each(['stats', 'inspect', 'state', 'repair'])('is not taken for a raft.db by %s if it is cut', async (command) => {
    const path = join(temporaryDirectory(), 'backup.db');
    writeFileSync(path, readFileSync(BACKUP).subarray(0, 8_192));
    const stderr = expect.stringContaining('its buckets cannot be read');
    expect(await raft(['log', command, path])).toMatchObject({ code: 65, stdout: '', stderr });
  });

  it('lists revisions, without a term', async () => {
    expect((await raft(['log', 'inspect', BACKUP])).stdout).toMatch(
      /^ +offset +revision +time .*\n +\d+ +2 +\d+ +command/,
    );
    expect((await raft(['log', 'bisect', BACKUP, '--when', 'false'])).stderr).toContain('up to revision 36.');
  });

  it('has a key whose history is compacted', async () => {
    const directory = temporaryDirectory();
    unpackFixture('etcd/purged-history.tar.br', directory);
    const blame = (key: string) => raft(['log', 'blame', key, join(directory, 'backup-2.db')]);
    const stderr = expect.stringContaining('exists, and was last written at revision 7.');
    expect(await blame('/app/configmaps/ns-0/item-12')).toMatchObject({ code: 3, stderr });
    expect(await blame('/app/other')).toMatchObject({ code: 3, stderr: expect.stringContaining('No entry') });
  });

  it('gives the exact bytes of each change', async () => {
    const { stdout } = await raft(['log', 'blame', POD, BACKUP, '--json']);
    const rows = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(rows.map(({ revision }) => revision)).toEqual(['5', '6', '19']);
    const state = await raft(['log', 'state', BACKUP, '--revision', '6', '--prefix', POD, '--json']);
    expect(state.stdout).toContain(`"base64":"${rows[2].beforeBase64}"`);
  });
});

describe('raft log bisect', () => {
  const bisect = async (log: string) =>
    (await raft(['log', 'bisect', log, '--when', `state["${POD}"].contains("Running")`])).stdout;

  it('names the changed fields of an object', async () => {
    expect(await bisect(fixturePath('etcd/kubernetes'))).toMatch(
      /index +term .*\n +\d+ +13 +2 .*\n.*phase: Pending -> Running/,
    );
  });

  it('shows the revision of a change that only the database has', async () => {
    const directory = temporaryDirectory();
    cpSync(fixturePath('etcd/kubernetes'), directory, { recursive: true });
    // Entry 12 begins here.
    truncateSync(join(directory, 'member/wal/0000000000000000-0000000000000000.wal'), 2_064);
    expect(await bisect(directory)).toMatch(/offset +revision +time .*\n +\d+ +6 .*\n.*phase: Pending -> Running/);
  });
});
