import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { chooseInstalledLog } from '../../../src/cli/log/choose-log.ts';
import { createClusterDirectory } from '../../cli/log/cluster-directory.ts';

it("chooses etcd's log for a command that reads no other, on a host that also runs Vault", async () => {
  const { parent: root } = await createClusterDirectory();
  for (const path of ['var/lib/etcd/default/member', 'opt/vault/data/raft'])
    await mkdir(join(root, path), { recursive: true });
  const wasTTY = process.stdout.isTTY;
  process.stdout.isTTY = true;
  onTestFinished(() => {
    process.stdout.isTTY = wasTTY;
  });
  const request = { command: 'log undelete' as const, flags: {}, note: () => {} };

  expect(await chooseInstalledLog({ ...request, program: 'etcd' }, root)).toBe(join(root, 'var/lib/etcd/default'));
  await expect(chooseInstalledLog({ ...request, program: 'raft' }, root)).rejects.toMatchObject({
    code: 'usage',
    suggestions: [/^raft log verify .*etcd/, /^raft log verify .*vault/, /^Name a log/].map((each) =>
      expect.stringMatching(each),
    ),
  });
  await expect(chooseInstalledLog(request, root)).rejects.toThrow('several logs');
});
