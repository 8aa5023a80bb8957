import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { readDocument } from '../docs/markdown.ts';
import { fetchJsonAs, startCallerServer } from '../support/caller-server.ts';
import { requireProgram } from '../support/programs.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it("the guide's openssl commands make a scoped certificate", async (context) => {
  requireProgram('openssl', context);
  const cwd = temporaryDirectory();
  const authority = await CertificateAuthority.create(cwd);
  const url = await startCallerServer(await authority.issueFile('1', { name: '1', role: 'peer', hosts: [], days: 1 }));
  const [commands = ''] = /^openssl req[^`]+/m.exec(readDocument('docs/guides/tls.md')) ?? [];
  const run = (script: string) => {
    execFileSync('sh', ['-ec', script], { cwd, stdio: 'pipe' });
    return fetchJsonAs(
      url,
      '/checked',
      ['billing.key', 'billing.crt', 'ca.crt'].map((file) => join(cwd, file)),
    );
  };
  expect(await run(commands)).toEqual({
    name: 'billing',
    role: 'write',
    scope: { prefixes: ['billing/'], readPrefixes: ['shared/'] },
  });
  expect(await run(commands.replace('billing%2F', '请求, é\\/'))).toMatchObject({ scope: { prefixes: ['请求, é/'] } });
  expect(await run(commands.replace('scoped-', ''))).toMatchObject({
    error: { message: expect.stringContaining('has an invalid scope') },
  });
});
