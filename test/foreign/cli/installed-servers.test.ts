import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { formatVerifyCommand, requireInstalledServers } from '../../../src/foreign/open/require-servers.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Looks for servers on a machine that has Vault. */
function discover({ isTTY, isJson }: { readonly isTTY: boolean; readonly isJson: boolean }) {
  const root = temporaryDirectory();
  mkdirSync(join(root, 'opt/vault/data/raft'), { recursive: true });
  const failure = new RaftError('usage', 'An argument is missing.');
  const wasTTY = process.stdout.isTTY;
  process.stdout.isTTY = isTTY;
  try {
    return requireInstalledServers({ isJson, failure, formatCommand: formatVerifyCommand }, root);
  } finally {
    process.stdout.isTTY = wasTTY;
  }
}

describe('an installed server that nobody has named', () => {
  it('is used on a terminal', () => {
    expect(discover({ isTTY: true, isJson: false })).toMatchObject([{ program: 'Vault' }]);
  });

  it.each([
    { isTTY: false, isJson: false },
    { isTTY: true, isJson: true },
  ])('is only suggested to a script: %o', (options) => {
    const suggestions = [expect.stringMatching(/^raft log verify (.*\/opt\/vault\/data|'.*\\opt\\vault\\data') /)];
    expect(() => discover(options)).toThrow(expect.objectContaining({ code: 'usage', suggestions }));
  });
});
