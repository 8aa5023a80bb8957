import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { keyArgument, queryKv, requireNumberField, requireStringField } from '../../cli/kv/kv.ts';
import { RaftError } from '../../lib/errors.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';

export class KvGet extends BaseCommand {
  static override summary = 'Print the value of a key.';

  static override description =
    prose`The read is linearizable: it sees every acknowledged write. The exit code is 3 if the key does not exist. Output to a
pipe or a file is exactly the value, without a trailing newline. A terminal and --json also show when the key expires.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> greeting',
    '<%= config.bin %> <%= command.id %> greeting --stale --server http://127.0.0.1:7601',
  ];

  static override args = { key: keyArgument };

  static override flags = {
    stale: Flags.boolean({ description: 'Read from any node. The value may be stale.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvGet);
    const { key } = args;
    const consistency = flags.stale ? 'stale' : 'linearizable';
    const response = await withReader(flags, (client) => queryKv(client, { op: 'get', key }, consistency));
    if (response.found !== true) throw new RaftError('answered-no', `The key "${key}" does not exist.`);
    const value = requireStringField(response, 'value');
    const { lease, expiresAtMs, ttlMs } = response;
    if (this.jsonEnabled())
      return this.printJson({ key, value, index: requireNumberField(response, 'index'), lease, expiresAtMs, ttlMs });
    if (!process.stdout.isTTY) return await this.write(value);
    this.print(value);
    if (expiresAtMs !== undefined) this.note(`The key expires at ${formatZonedTime(expiresAtMs)}.`);
  }
}
