import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { fixturePath } from '../../logfmt/logs.ts';
import { raft } from './runner.ts';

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
