import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { keyTtlFlag, requestFlags } from '../../cli/flags/flags.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { keyArgument, sendKvCommand } from '../../cli/kv/kv.ts';
import { RaftError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';

export class KvTouch extends BaseCommand {
  static override summary = 'Give a key a new TTL, and keep its value.';

  static override description =
    prose`The key keeps its index, and no watch reports the change. A key of a lease is left alone. If the key does not
exist, nothing is created and the exit code is 3.`;

  static override examples = ['<%= config.bin %> <%= command.id %> sessions/ann --ttl 30m'];

  static override args = { key: keyArgument };

  static override flags = {
    ttl: keyTtlFlag({ description: 'Expire the key after this time.', required: true }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvTouch);
    const { key } = args;
    const { response } = await this.sendWithInterruptNotice(() =>
      withClient(flags, (client) => sendKvCommand(client, { op: 'touch', key, ttlMs: flags.ttl })),
    );
    if (!response.found) throw new RaftError('answered-no', `Nothing was changed: the key "${key}" does not exist.`);
    const { expiresAtMs } = response;
    const outcome = expiresAtMs === undefined ? 'keeps its lease' : `expires at ${formatUtcTime(expiresAtMs)}`;
    this.printResult({ key, expiresAtMs }, () => `${escapeLineIfTty(key)} ${outcome}`);
  }
}
