import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { keyArgument, queryKv, requireNumberField, requireStringField } from '../../cli/kv/kv.ts';
import { RaftError } from '../../lib/errors.ts';
import { getField } from '../../net/http/json.ts';

export class KvGet extends BaseCommand {
  static override summary = 'Print the value of a key.';

  static override description =
    prose`The read is linearizable: it sees every acknowledged write. The exit code is 3 if the key does not exist. Output to a
pipe or a file is exactly the value, without a trailing newline.`;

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
    if (getField(response, 'found') !== true) throw new RaftError('answered-no', `The key "${key}" does not exist.`);
    const value = requireStringField(response, 'value');
    if (this.jsonEnabled())
      this.printJson({ key, value, index: requireNumberField(response, 'index'), lease: getField(response, 'lease') });
    else if (process.stdout.isTTY) this.print(value);
    else await this.write(value);
  }
}
