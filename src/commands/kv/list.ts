import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { countFlag, requestFlags } from '../../cli/flags/flags.ts';
import { ProgressBar } from '../../cli/io/progress-bar.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { checkStarPrefix } from '../../cli/kv/kv.ts';
import { createLineBreakWarner } from '../../cli/kv/line-breaks.ts';
import { spillKeys, spillPages } from '../../cli/kv/spill-pages.ts';
import { type KvPage, readKvListing } from '../../client/kv-list.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import type { KvListItem } from '../../machines/kv/protocol.ts';

export class KvList extends BaseCommand {
  static override summary = 'List keys and their values, sorted by key.';

  static override description =
    prose`Prints each key, a tab and its value, which can have several lines. The list is one state of the store, even if
it is written to meanwhile. The exit code is 3 if the keys change too fast for that.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> user/ --limit 10',
    '<%= config.bin %> <%= command.id %> --json | head -1',
  ];

  static override args = { prefix: optionalArgument('List only keys with this prefix.') };

  static override flags = {
    prefix: Flags.string({ description: 'Same as the PREFIX argument.', helpValue: 'PREFIX' }),
    keys: Flags.boolean({ description: 'Print only the keys.' }),
    expiry: Flags.boolean({ description: 'Print after each key when it expires: a UTC time, "lease" or "never".' }),
    limit: countFlag({ description: 'List at most this many keys.' }),
    stale: Flags.boolean({ description: 'Read from any node. The values may be stale.' }),
    'no-atomic': Flags.boolean({ description: 'Read each page from its own state, for keys that change too fast.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvList);
    if (args.prefix !== undefined && flags.prefix !== undefined)
      throw createUsageError('Give PREFIX or --prefix, not both.');
    const prefix = args.prefix ?? flags.prefix ?? '';
    const consistency = flags.stale ? 'stale' : 'linearizable';
    const advice = `For one line per key, use ${flags.keys ? '' : '--keys or '}--json.`;
    const warnOfLineBreak = createLineBreakWarner(this.jsonEnabled(), advice);
    const request = { prefix, limit: flags.limit, consistency, atomic: !flags['no-atomic'] } as const;
    const spill = flags.keys ? spillKeys : spillPages;
    const { pages } = await withReader(flags, (client) =>
      readKvListing(client, request, (pages) => spill(showProgress(pages))).catch((error) =>
        this.#suggestNoAtomic(error),
      ),
    );
    if (prefix.endsWith('*')) await withReader(flags, (client) => checkStarPrefix(client, prefix));
    for await (const page of pages)
      for (const item of page) {
        const { key, value, expiresAtMs, lease } = item;
        const fields = [key, ...(flags.expiry ? [formatExpiry(item)] : []), ...(flags.keys ? [] : [value])];
        const json = flags.keys ? { key, ...(flags.expiry && { expiresAtMs, lease }) } : item;
        await this.writeResult(json, () => fields.map((text) => escapeLineIfTty(text)).join('\t'));
        warnOfLineBreak(key, fields);
      }
  }

  #suggestNoAtomic(error: unknown): never {
    if (!(error instanceof RaftError) || error.code !== 'compacted') throw error;
    const suggestion = 'To read each page from its own state, add --no-atomic.';
    // The JSON error goes into the export, where nobody would see it.
    if (this.jsonEnabled() && !process.stdout.isTTY) this.noteText(`${error.message} ${suggestion}`);
    throw new RaftError(error.code, error.message, { suggestions: [suggestion] });
  }
}

async function* showProgress(pages: AsyncIterable<KvPage>): AsyncGenerator<KvPage, void> {
  const bar = new ProgressBar('Read', (_, { done }) => pluralize(done, 'key'));
  let done = 0;
  try {
    for await (const page of pages) {
      done += page.length;
      bar.draw({ done, total: undefined });
      yield page;
    }
  } finally {
    bar.clear();
  }
}

function formatExpiry({ expiresAtMs, lease }: KvListItem): string {
  if (expiresAtMs !== undefined) return formatUtcTime(expiresAtMs);
  return lease === undefined ? 'never' : 'lease';
}
