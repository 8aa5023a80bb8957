import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach } from 'vitest';
import { requireProgram } from '../../support/programs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const KEYS = { weak: 'rsa:1024', strong: 'ec -pkeyopt ec_paramgen_curve:P-256' };

/** Gives each test of the file a directory, in which OpenSSL issues certificates. */
export function prepareOpenssl() {
  let directory: string;
  let openssl: string;

  beforeEach((context) => {
    openssl = requireProgram('openssl', context);
    directory = temporaryDirectory();
  });

  /** Creates NAME.key and NAME.crt. Only `node` is not a CA. */
  function issue(name: string, strength: keyof typeof KEYS, issuer?: string): void {
    const args = `req -x509 -newkey ${KEYS[strength]} -nodes -keyout ${name}.key -out ${name}.crt -days 365 -subj /CN=${name}/OU=raft-peer -addext basicConstraints=CA:${name !== 'node'}`;
    const signing = issuer === undefined ? '' : ` -CA ${issuer}.crt -CAkey ${issuer}.key`;
    execFileSync(openssl, `${args}${signing}`.split(' '), { cwd: directory, stdio: 'pipe' });
  }

  function bundle(...authorities: readonly string[]): string {
    const parts = ['node.key', 'node.crt', ...authorities.map((name) => `${name}.crt`)];
    const file = join(directory, 'node.pem');
    writeFileSync(file, parts.map((part) => readFileSync(join(directory, part), 'utf8')).join(''));
    return file;
  }

  return { issue, bundle, locate: (name: string) => join(directory, name) };
}
