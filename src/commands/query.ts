import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../cli/base-command.ts';
import { withReader } from '../cli/cluster/find-cluster.ts';
import { optionalArgument, requiredArgument } from '../cli/flags/arguments.ts';
import { requestFlags } from '../cli/flags/flags.ts';
import { formatResponse, throwIfRejected, toResponseJson } from '../cli/kv/machine-response.ts';
import { createUsageError } from '../lib/errors.ts';

export class SendQuery extends BaseCommand {
  static override summary = 'Send a query to the cluster and print the response.';

  static override description =
    prose`A query is read-only, and sees every acknowledged command. For a state machine built with defineMachine, the
result is printed as JSON. Other state machines receive the text unchanged. The exit code is 2 if the state machine
rejects the query.`;

  static override examples = [
    "<%= config.bin %> <%= command.id %> 'get greeting'",
    "<%= config.bin %> <%= command.id %> 'get greeting' --stale",
    {
      description: 'A query that your own state machine defines:',
      command: '<%= config.bin %> <%= command.id %> size',
    },
  ];

  static override args = {
    text: requiredArgument('The query text, or the query name if the state machine uses defineMachine.'),
    input: optionalArgument('JSON input for the query.'),
  };

  static override flags = {
    stale: Flags.boolean({ description: 'Read from any node. The response may be stale.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(SendQuery);
    const query = args.input === undefined ? args.text : `${args.text} ${args.input}`;
    if (query.trim() === '') throw createUsageError('The query is empty.');
    await withReader(flags, async (client) => {
      const response = await client.query(query, { consistency: flags.stale ? 'stale' : 'linearizable' });
      throwIfRejected(client, response, 'query');
      if (this.jsonEnabled()) await this.writeJson(toResponseJson(client, response));
      else await this.write(formatResponse(client, response));
    });
  }
}
