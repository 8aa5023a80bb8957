import { existsSync } from 'node:fs';
import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { createUsageError } from '../../cli/flags/parse-values.ts';
import { describeTimeFlags } from '../../cli/flags/time-flag.ts';
import { withProgressBar } from '../../cli/io/progress-bar.ts';
import { findLog, logArgument } from '../../cli/log/find-log.ts';
import { createMaskerFromFlags, getSecretsWarning, secretsFlags } from '../../cli/log/secrets.ts';
import { createIndexOrTimeFlag } from '../../cli/log/selection-flags.ts';
import { formatCommandPreview } from '../../inspect/entry/preview.ts';
import type { SecretMasker } from '../../inspect/entry/secrets.ts';
import type { KeyStateItem } from '../../inspect/replay/key-state.ts';
import { readKeyState } from '../../inspect/replay/log-replay.ts';
import { createLogSource } from '../../inspect/source/create-source.ts';
import { readStateFileKeys } from '../../inspect/source/foreign/state-file.ts';
import { createLogProgress } from '../../inspect/source/progress.ts';
import { requireLog } from '../../inspect/source/require-log.ts';
import { toBytes, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';

export class LogState extends BaseCommand {
  static override summary = 'Show the key-value state after an entry.';

  static override description =
    prose`Replays the log, from the first entry or from a snapshot. --json prints {"type":"state",…} first, then one
object per key. Entries after "committedThrough" are not known to be committed and could still be replaced. The
command is read-only and works while a node is writing.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1 --at 1000',
    '<%= config.bin %> <%= command.id %> node1 --at 15m',
    '<%= config.bin %> <%= command.id %> node1 --prefix user/ --json',
    '<%= config.bin %> <%= command.id %> backup.db --prefix /registry/configmaps/',
    '<%= config.bin %> <%= command.id %> /var/lib/etcd --at 27 --value config/db',
  ];

  static override args = logArgument;

  static override flags = {
    at: createIndexOrTimeFlag(
      'Show the state after this index or at this time. By default after the last entry.',
    ),
    prefix: Flags.string({ description: 'Show only keys with this prefix.', helpValue: 'PREFIX' }),
    value: Flags.string({
      description: 'Print only the value of this key, byte for byte.',
      helpValue: 'KEY',
      exclusive: ['prefix', 'json'],
    }),
    ...secretsFlags,
    ...dirFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogState);
    const { prefix = '', value: wanted } = flags;
    const isWanted = (key: string) => (wanted === undefined ? key.startsWith(prefix) : key === wanted);
    const found =
      flags.at === undefined && existsSync(args.log)
        ? await readStateFileKeys(args.log, isWanted)
        : undefined;
    const { index, term, items, committed } =
      found === undefined
        ? await this.#replay(args.log, flags, isWanted)
        : { ...found, committed: found.index };
    const all = [...items];
    const shown = all.filter(({ key }) => isWanted(key));
    const secrets = createMaskerFromFlags(flags, this.jsonEnabled() ? 'exact' : 'people');
    if (wanted !== undefined) return await this.#writeValue(wanted, shown[0], secrets);
    const document = { type: 'state', index, term, keys: all.length, committedThrough: committed };
    this.printResult(document, () =>
      formatStateHeading({ index, term, keys: all.length, prefix, shown: shown.length }),
    );
    for (const item of shown) {
      const value = secrets.maskValue(item);
      if (this.jsonEnabled()) await this.writeJson({ type: 'item', ...toJsonItem(item, value) });
      else await this.write(formatItemLine(item, value));
    }
    this.noteIfDefined(getSecretsWarning(flags, secrets));
  }

  async #replay(log: string, { at, dir }: StateFlags, isWanted: (key: string) => boolean) {
    const { location, writer } = await findLog(log, dir, (text) => this.note(text));
    await requireLog(location);
    this.noteIfDefined(describeTimeFlags({ at }));
    const source = createLogSource(location);
    const committed = await source.readCommitIndex();
    const state = await withProgressBar('Replaying', async ({ update }) =>
      readKeyState(source, { at, writer, isWanted, progress: await createLogProgress(location, update) }),
    );
    this.noteIfDefined(state.note);
    if (typeof at === 'bigint' && state.index < at)
      throw createUsageError(`--at ${at} is after the last index, ${state.index}.`);
    return { ...state, committed };
  }

  async #writeValue(key: string, item: KeyStateItem | undefined, secrets: SecretMasker): Promise<void> {
    if (item === undefined) throw new RaftError('answered-no', `There is no key "${key}" in this state.`);
    if (item.isSecret === true && secrets.areMasked)
      throw createUsageError(`The value of "${key}" is a secret. To print it, add --secrets.`);
    await this.write(item.value);
  }
}

interface StateFlags {
  readonly at?: bigint | Date | undefined;
  readonly dir?: string | undefined;
}

/** Converts an item for `--json`. A value that is not valid UTF-8 is given in `base64` instead. */
function toJsonItem({ key, index, revision, properties }: KeyStateItem, value: Uint8Array) {
  const text = tryDecodeUtf8(value);
  return {
    key,
    value: text ?? null,
    ...(text === undefined ? { base64: Buffer.from(value).toString('base64') } : {}),
    ...(revision === undefined ? { index } : { revision }),
    ...properties,
  };
}

function formatItemLine(item: KeyStateItem, value: Uint8Array): string {
  const { key, words, isSecret, index, revision, properties } = item;
  const metadata = Object.entries({ index, revision, ...properties }).filter(
    ([, fact]) => fact !== undefined,
  );
  const metadataText = metadata.map((fact) => fact.join(' ')).join(', ');
  const shown = formatPreview(isSecret === true ? value : (words ?? value));
  return `${formatPreview(key)} = ${shown}${metadataText === '' ? '' : `  (${metadataText})`}\n`;
}

interface StateSummary {
  readonly index: bigint;
  readonly term: bigint;
  readonly keys: number;
  readonly prefix: string;
  /** Number of keys that start with `prefix`. */
  readonly shown: number;
}

function formatStateHeading({ index, term, keys, prefix, shown }: StateSummary): string {
  if (index === 0n) return 'Before the first entry there are no keys.';
  const after = `After index ${index} (term ${term})`;
  if (keys === 0) return `${after} there are no keys.`;
  if (prefix !== '') {
    const matchText = `${shown} of ${pluralize(keys, 'key')} ${shown === 1 ? 'begins' : 'begin'}`;
    return `${after} ${matchText} with "${formatPreview(prefix)}"${shown === 0 ? '.' : ':'}`;
  }
  return `${after} there ${keys === 1 ? 'is' : 'are'} ${pluralize(keys, 'key')}:`;
}

/** Formats any text or bytes as one short, printable line. */
function formatPreview(text: string | Uint8Array): string {
  return formatCommandPreview(toBytes(text), 200);
}
