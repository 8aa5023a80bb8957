import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../cli/base-command.ts';
import { withClient } from '../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../cli/flags/arguments.ts';
import { writeFlags } from '../cli/flags/flags.ts';
import { STDIO_PATH } from '../cli/flags/parse-values.ts';
import { withPollingProgressBar } from '../cli/io/progress-bar.ts';
import { readFileOrStdin, readStandardInputLines } from '../cli/io/standard-input.ts';
import { CommandValidator } from '../cli/kv/command-input.ts';
import { LineTracker } from '../cli/kv/line-tracker.ts';
import { formatResponse, throwIfRejected, toResponseJson } from '../cli/kv/machine-response.ts';
import type { RaftClient } from '../client/client-types.ts';
import { findKvErrorMessage } from '../client/kv-response.ts';
import { encodeUtf8 } from '../lib/bytes.ts';
import { createUsageError, type RaftError, toRaftError } from '../lib/errors.ts';
import { isDefinedName } from '../raft/machine/machine-name.ts';
import type { CommandResult } from '../raft/service.ts';

export class SendCommand extends BaseCommand {
  static override summary = 'Send a command to the cluster and print the response.';

  static override description =
    prose`Retries until the command succeeds or the timeout expires, but never applies it twice. The exit code is 2 if
the state machine rejected the command, 69 if the cluster was unavailable and did not apply it, and 75 if the outcome is
unknown.

With -, commands are sent in batches and applied in order. If a line is invalid or cannot be committed, the run stops
and reports its line number. Commands that the state machine rejects do not stop the run, and are reported at the end.
For the key-value store, if standard input is redirected from a file of up to 64 MiB, every line is validated before
anything is sent.`;

  static override examples = [
    "<%= config.bin %> <%= command.id %> 'put greeting hello'",
    `<%= config.bin %> <%= command.id %> add '"mail"'`,
    '<%= config.bin %> <%= command.id %> - < commands.txt',
    '<%= config.bin %> <%= command.id %> --file picture.png --json',
  ];

  static override args = {
    text: optionalArgument('The command, or - to read one per line from standard input.'),
    input: optionalArgument('JSON input for the command, if the state machine uses defineMachine.'),
  };

  static override flags = {
    file: Flags.string({
      description: 'Send the contents of this file as one command. Use - for standard input.',
      helpValue: 'FILE',
    }),
    ...writeFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(SendCommand);
    const { text, input } = args;
    if ((text === undefined) === (flags.file === undefined)) {
      throw createUsageError('Give one command: a TEXT, - for standard input, or --file FILE.', [
        "raft command 'put greeting hello'",
      ]);
    }
    if (text === STDIO_PATH) {
      if (input !== undefined) throw createExtraArgumentError(input);
      return await withClient(flags, (client) => this.#sendLines(client, flags.timeout));
    }
    const typedText = input === undefined ? (text ?? '') : `${text} ${input}`;
    const command = flags.file === undefined ? encodeUtf8(typedText) : await readFileOrStdin(flags.file);
    if (command.length === 0) throw createUsageError('The command is empty.');
    await withClient(flags, async (client) => {
      const validator = new CommandValidator(client, this.note, flags.timeout);
      if (input !== undefined && !isDefinedName(await validator.getMachineName()))
        throw createExtraArgumentError(input);
      const validated = await validator.validate(command);
      if (validated === undefined) throw createUsageError('The command is empty.');
      const result = await this.sendWithInterruptNotice(() => client.command(validated));
      throwIfRejected(client, result.response, 'command');
      await this.#printResponse(client, result);
    });
  }

  async #sendLines(client: RaftClient, timeoutMs: number | undefined): Promise<void> {
    this.continueWithoutOutput();
    const lineTracker = new LineTracker(new CommandValidator(client, this.note, timeoutMs));
    await withPollingProgressBar('Applying', lineTracker, async (bar) => {
      const sendAll = async (): Promise<void> => {
        for await (const result of client.commands(lineTracker.readCommands(readStandardInputLines()))) {
          bar.hideForOutput();
          await this.#printResponse(client, result);
          lineTracker.recordResponse(findKvErrorMessage(result.response));
        }
      };
      const describeInterruption = (): string | undefined => {
        bar.clear();
        return lineTracker.describeInterruption();
      };
      await this.sendWithInterruptNotice(sendAll, describeInterruption).catch((error) => {
        throw lineTracker.explainFailure(toRaftError(error));
      });
    });
    const machineError = lineTracker.getRejectionError();
    if (machineError !== undefined) throw machineError;
  }

  async #printResponse(client: RaftClient, { index, term, response }: CommandResult): Promise<void> {
    if (this.jsonEnabled()) await this.writeJson({ index, term, ...toResponseJson(client, response) });
    else await this.write(formatResponse(client, response));
  }
}

function createExtraArgumentError(argument: string): RaftError {
  return createUsageError(`Unexpected argument: ${argument}.`, [
    'Usage: raft command [TEXT]',
    'raft command --help   # explains its arguments and flags',
  ]);
}
