import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { raft } from '../../e2e/commands/in-process.ts';
import { jsonLines } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const BACKUP = fixturePath('etcd/encrypted/backup.db.gz');
const CONFIG = fixturePath('etcd/encrypted/config.yaml');
const KEYS = ['--encryption-config', CONFIG];
const SECRET = '/registry/secrets/shop/db';
const SETTINGS = '/registry/configmaps/shop/settings';

async function undelete(...args: readonly string[]) {
  const path = join(temporaryDirectory(), 'out');
  const result = await raft(['log', 'undelete', BACKUP, ...args, '--output', path]);
  return { ...result, file: existsSync(path) ? readFileSync(path, 'utf8') : undefined };
}

function editKeys(pattern: RegExp, replacement: string): readonly string[] {
  const path = join(temporaryDirectory(), 'config.yaml');
  writeFileSync(path, readFileSync(CONFIG, 'utf8').replace(pattern, replacement));
  return ['--encryption-config', path];
}

it('undelete writes an encrypted namespace that is still terminating, without the old owners', async () => {
  const { file = '' } = await undelete('--namespace', 'shop', '--secrets', ...KEYS);
  const objects = parseAllDocuments(file).map((each) => each.toJS());
  expect(objects).toMatchObject([
    { kind: 'Namespace' },
    { kind: 'Secret', data: { password: btoa('second-dummy') } },
    { kind: 'ConfigMap', data: { color: 'turquoise' } },
    { kind: 'Deployment' },
  ]);
  expect(objects[1].metadata).not.toHaveProperty('ownerReferences');
});

it('undelete writes a decrypted object of any kind only with --secrets', async () => {
  const { file, stdout } = await undelete('--namespace', 'shop', ...KEYS);
  expect(file ?? '').not.toContain('turquoise');
  expect(stdout).toContain('decrypted objects, add --secrets');
});

it('undelete fails for a wrong key only if a selected value needs it', async () => {
  const keys = editKeys(/secret: .*/, `secret: ${btoa('a wrong AES key!')}`);
  expect(await undelete('--namespace', 'shop', '--secrets', ...keys)).toMatchObject({
    code: 78,
    stderr: expect.stringContaining(`${SECRET} needs the aescbc key "key1"`),
    file: undefined,
  });
  expect((await undelete('cm/settings', '--secrets', ...keys)).file).toContain('turquoise');
  expect(await raft(['log', 'undelete', BACKUP, ...keys])).toMatchObject({
    code: 78,
    stdout: expect.stringContaining('namespace shop'),
  });
});

it('undelete offers decryption, and keeps the ciphertext for etcdctl', async () => {
  expect((await undelete('secret/db', '--secrets')).stdout).toMatch(/--encryption-config.*aescbc key "key1"/s);
  const { file, stdout } = await undelete(SECRET, '--secrets', ...KEYS);
  expect(file).toContain(`"${SECRET}" "k8s:enc:aescbc:v1:key1:`);
  expect(stdout).toContain('deletes them again if their owner');
});

it('state shows a decrypted value only with --secrets', async () => {
  const state = (...args: readonly string[]) => raft(['log', 'state', BACKUP, ...KEYS, ...args]);
  expect(jsonLines((await state('--prefix', SETTINGS, '--json')).stdout)[1]).toMatchObject({ masked: true });
  expect(await state('--value', SETTINGS)).toMatchObject({ code: 2, stdout: '' });
  expect((await state('--prefix', SETTINGS, '--format', 'yaml', '--secrets')).stdout).toContain('color: turquoise');
});

it('blame shows decrypted values only with --secrets', async () => {
  const blame = async (...args: readonly string[]) => (await raft(['log', 'blame', ...args, BACKUP, ...KEYS])).stdout;
  expect(jsonLines(await blame(SETTINGS, '--json'))).toMatchObject([{ change: 'created (masked)', masked: true }]);
  expect(await blame(SECRET, '--secrets')).toContain(`${btoa('first-dummy')} -> ${btoa('second-dummy')}`);
});

it.each([[['state']], [['blame', SETTINGS]]])('%j prints what it can, then names a missing key', async (args) => {
  expect(await raft(['log', ...args, BACKUP, ...editKeys(/name: new/, 'name: newer')])).toMatchObject({
    code: 78,
    stdout: expect.stringContaining('encrypted by Kubernetes'),
    stderr: expect.stringContaining('needs the aesgcm key "new"'),
  });
});
