import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const ADMIN = { name: 'admin', role: 'admin', hosts: [], days: 1 } as const;

it('hides the private keys in a new directory from git, but not the public certificate', async () => {
  const cwd = temporaryDirectory();
  const git = (...args: string[]) => execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe' });
  git('init');
  await (await CertificateAuthority.create(join(cwd, 'tls'))).issueFile('admin', ADMIN);

  expect(git('ls-files', '--others', '--exclude-per-directory=.gitignore')).toBe('tls/.gitignore\ntls/ca.crt\n');
});

it('does not bring back a .gitignore that the user has deleted', async () => {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  rmSync(join(directory, '.gitignore'));
  await authority.issueFile('admin', ADMIN);
  await (await (await authority.rotate()).dropOldAuthorities()).renew();

  expect(existsSync(join(directory, '.gitignore'))).toBe(false);
});

it('writes no .gitignore among the files of the user', async () => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'public.pem'), '');
  await CertificateAuthority.create(directory, expect.unreachable);

  expect(existsSync(join(directory, '.gitignore'))).toBe(false);
});
