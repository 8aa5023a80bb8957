import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { buildClusterEnvironment, withReader } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { countFlag, integerFlag, requestFlags } from '../../cli/flags/flags.ts';
import { hasFlag, type Token } from '../../cli/flags/words.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { checkStarPrefix } from '../../cli/kv/kv.ts';
import { createLineBreakWarner } from '../../cli/kv/line-breaks.ts';
import type { RaftClient } from '../../client/client-types.ts';
import type { WatchEvent } from '../../client/protocol/schema.ts';
import type { WatchNotice, WatchTarget } from '../../client/watch.ts';
import { assertNever } from '../../lib/assert.ts';
import { createUsageError } from '../../lib/errors.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { formatJsonLine } from '../../lib/text/json-line.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';

export class KvWatch extends BaseCommand {
  static override summary = 'Print changes to keys as they happen, or run a command.';

  static override description =
    prose`Prints each change exactly once and in log order, even if nodes fail. Each line shows the log index, put or
delete, the key and the value. Changes from one transaction share an index. Runs until you press Ctrl-C; --timeout
limits only how long the watch may take to start. The exit code is 3 if the history no longer goes back to --from.

With -- COMMAND after KEY or --prefix, runs the command once the watch has begun, and again after changes. Runs never
overlap: changes during a run cause one more. A failed run is repeated after a pause that grows to 30s, or at the next
change. The command reads the keys itself, and gets RAFT_SERVER, RAFT_TLS and signals as with raft lock. It ends with raft.
Without --timeout, the watch waits for the cluster without end. The exit code is 126 or 127 if the first run cannot start.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> greeting',
    '<%= config.bin %> <%= command.id %> --prefix user/ --json',
    '<%= config.bin %> <%= command.id %> greeting --from 7 --count 1',
    '<%= config.bin %> <%= command.id %> --prefix app/ -- ./reload.sh',
  ];

  static override args = { key: optionalArgument('The key. Default: all keys.') };

  static override flags = {
    prefix: Flags.string({ description: 'Watch all keys with this prefix.', helpValue: 'PREFIX' }),
    exact: Flags.boolean({
      description: 'Take KEY as one key, even if it ends with a slash or follows --.',
      exclusive: ['prefix'],
    }),
    from: integerFlag({
      min: 1,
      max: INDEX_MAX,
      description: 'Start at this log index. Default: the next change.',
      helpValue: 'INDEX',
    }),
    count: countFlag({ description: 'Exit after this many changes, but not in the middle of a transaction.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const [ownArgv, argv] = splitOffCommand(this.tokens) ?? [this.argv, []];
    if (argv.length === 0) rejectCommandWithoutKey(this.tokens);
    const { args, flags } = await this.parse(KvWatch, ownArgv);
    const { key } = args;
    const { prefix = '', from, count: changeLimit, timeout: timeoutMs } = flags;
    if (key !== undefined && flags.prefix !== undefined) throw createUsageError('Give a KEY or --prefix, not both.');
    if (key?.endsWith('/') && !flags.exact)
      throw createUsageError('This would watch one key that ends with a slash, and not the keys under it.', [
        `To watch those, put --prefix before ${quoteShellArg(key)}. For the one key, add --exact.`,
      ]);
    const target = key === undefined ? { prefix } : { key };
    const onNotice = (notice: WatchNotice): void => this.#printNotice(notice, target);
    if (argv.length > 0) {
      const outputFlag = ['--count', '--from', '--json'].find((flag) => hasFlag(this.tokens, flag));
      if (outputFlag !== undefined) throw createUsageError(`${outputFlag} cannot be used with a command.`);
      const { runOnChanges } = await import('../../cli/kv/run-on-changes.ts');
      const command = { argv, extraEnv: await buildClusterEnvironment(flags), note: this.noteText };
      const run = (client: RaftClient) => {
        this.setSignalHandler(() => {});
        void checkStarPrefix(client, prefix);
        return runOnChanges(client, { ...target, onNotice, ...(timeoutMs !== undefined && { timeoutMs }) }, command);
      };
      this.exit(await withReader(flags, run));
    }
    await withReader(flags, async (client) => {
      // Waiting for the hint would delay the start, and so lose changes.
      void checkStarPrefix(client, prefix);
      const batches = client.watchBatches({ ...target, onNotice, ...(from === undefined ? {} : { from }) });
      const warnOfLineBreak = createLineBreakWarner(this.jsonEnabled(), 'For one line per change, use --json.');
      let printedCount = 0;
      for await (const changes of batches) {
        await this.writeVerbatim(changes.map((change) => this.#formatEvent(change)).join(''));
        for (const change of changes) warnOfLineBreak(change.key, [change.key, change.value]);
        printedCount += changes.length;
        if (changeLimit !== undefined && printedCount >= changeLimit) break;
      }
    });
  }

  #formatEvent({ type, index, key, value, more }: WatchEvent): string {
    // `more` means that the next event belongs to the same log entry.
    if (this.jsonEnabled()) return formatJsonLine({ index, type, key, value, more });
    return `${index} ${type} ${escapeLineIfTty(key)}${value === null ? '' : ` ${escapeLineIfTty(value)}`}\n`;
  }

  #printNotice(notice: WatchNotice, { key, prefix }: WatchTarget): void {
    switch (notice.type) {
      case 'watching': {
        const targetDescription = key ?? (prefix === '' ? 'all keys' : `keys that start with ${prefix}`);
        const text = `Watching ${targetDescription} from index ${notice.from}. Press Ctrl-C to stop.`;
        if (!this.jsonEnabled()) this.noteText(escapeLineIfTty(text, process.stderr));
        return;
      }
      case 'waiting':
        this.noteText(escapeLineIfTty(`Reconnecting: ${notice.reason.message}`, process.stderr));
        return;
      default:
        assertNever(notice, 'notice');
    }
  }
}

/** The command follows the first `--` after the key or prefix. An earlier `--` only ends the flags, as in `-- -key`. */
function splitOffCommand(tokens: readonly Token[]): [ownArgv: string[], argv: string[]] | undefined {
  const targetIndex = tokens.findIndex(({ flag }) => flag === undefined || flag === '--prefix');
  const dashesIndex = tokens.findIndex(({ words }, i) => i > targetIndex && words[0] === '--');
  if (targetIndex === -1 || dashesIndex === -1) return undefined;
  const toWords = (part: readonly Token[]) => part.flatMap(({ words }) => words);
  return [toWords(tokens.slice(0, dashesIndex)), toWords(tokens.slice(dashesIndex + 1))];
}

/** Throws `usage` for `-- ./reload.sh`, which would wait for a key of that name. */
function rejectCommandWithoutKey(tokens: readonly Token[]): void {
  const dashesIndex = tokens.findIndex(({ flag }) => flag === '--');
  const word = tokens[dashesIndex + 1]?.value;
  const isPrinting = ['--count', '--from', '--json', '--exact'].some((flag) => hasFlag(tokens, flag));
  if (dashesIndex === -1 || word === undefined || word.startsWith('-') || isPrinting) return;
  throw createUsageError('Name what to watch before the --: a KEY, or --prefix PREFIX.', [
    `For all keys, use --prefix ''. If ${quoteShellArg(word)} is the key, omit the --, or add --exact.`,
  ]);
}
