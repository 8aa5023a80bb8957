import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { writeFlags } from '../../cli/flags/flags.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { keyArgument, sendKvCommand } from '../../cli/kv/kv.ts';
import { getField } from '../../net/http/json.ts';

export class KvDelete extends BaseCommand {
  static override summary = 'Delete a key.';
  static override description = prose`The exit code is 0 even if the key does not exist.`;
  static override examples = ['<%= config.bin %> <%= command.id %> greeting'];
  static override args = { key: keyArgument };
  static override flags = writeFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvDelete);
    const { key } = args;
    const { response, index } = await this.sendWithInterruptNotice(() =>
      withClient(flags, (client) => sendKvCommand(client, { op: 'delete', key })),
    );
    const didExist = getField(response, 'found') === true;
    const outcome = didExist ? 'was deleted' : 'did not exist';
    this.printResult({ key, found: didExist, index }, () => `${escapeLineIfTty(key)} ${outcome} at index ${index}`);
  }
}
