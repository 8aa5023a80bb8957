import * as Flags from '@oclif/core/flags';
import { prose } from '../../cli/base-command.ts';
import { dirFlags, integerFlag } from '../../cli/flags/flags.ts';
import { describeTimeFlags } from '../../cli/flags/time-flag.ts';
import { paragraph } from '../../cli/io/paragraph.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { warnOfStarPrefix } from '../../cli/kv/star-prefix.ts';
import { backupFlag } from '../../cli/log/backup-flag.ts';
import type { ChosenLog } from '../../cli/log/chosen-log.ts';
import { encryptionFlag, loadKeyring } from '../../cli/log/encryption-flag.ts';
import { defineLogArgument, getReadablePath } from '../../cli/log/find-log.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import {
  createForeignDataError,
  loadReplayMachine,
  replayMachineFlag,
  throwIfForeignLog,
} from '../../cli/log/replay-machine.ts';
import { createIndexOrTimeFlag } from '../../cli/log/selection-flags.ts';
import { logServerFlags } from '../../cli/log/server-flags.ts';
import { formatItemLine, formatStateHeading, renderObjects, toStateJsonItem } from '../../cli/log/state-lines.ts';
import { type WalDirFlag, walDirFlag } from '../../cli/log/wal-dir-flag.ts';
import { createLogSource } from '../../inspect/log/create-source.ts';
import { isMaskedValue } from '../../inspect/log/entry/secrets.ts';
import { collectItems } from '../../inspect/log/foreign/bounded-memory.ts';
import { buildCommitField, readKnownCommitIndex } from '../../inspect/log/known-commit.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { createLogProgress } from '../../inspect/log/progress.ts';
import type { ReplayReadOptions } from '../../inspect/log/replay/log-replay.ts';
import { readMachineState, renderMachineState } from '../../inspect/log/replay/machine-state.ts';
import { readKeyAt, readStateAt } from '../../inspect/log/replay/read-state.ts';
import { hasKeyName, type NamespacedKey, qualifyKey } from '../../inspect/model/foreign-entry.ts';
import type { Decrypter } from '../../inspect/model/key-state.ts';
import { checkItem, type KeyState, type KeyStateItem, UNDECODABLE_MARK } from '../../inspect/model/key-state.ts';
import { loadForeign, loadForeignFor } from '../../inspect/open/foreign-files.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { MachineType } from '../../machines/machine-type.ts';
import { describeMachine } from '../../raft/model/machine-name.ts';

export class LogState extends LogCommand {
  static override summary = 'Show the keys and values as of an index or a time.';

  static override description =
    prose`Replays the log, from the first entry or from a snapshot. For etcd, earlier states also come from its
database and from --backup, and the exit code is 78 if the requested state cannot be determined. It is 65 if the state
rests on damaged files, or if --undecodable finds an object. Nomad variables are named PATH or NAMESPACE/PATH. Safe to run on a live node.

--json prints a header object, then one object per key. In the header, "committedThrough" is the last index known to
be committed; later entries could still be replaced. The header also holds Nomad's jobs and tokens, under "objects".
With --machine FILE, it holds your machine's complete state, or only a state hash if the machine does not use
defineMachine.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1 --at 1000',
    '<%= config.bin %> <%= command.id %> node1 --at 15m',
    '<%= config.bin %> <%= command.id %> node1 --prefix user/ --json',
    '<%= config.bin %> <%= command.id %> node1 --machine queue.js --at 1000',
    '<%= config.bin %> <%= command.id %> backup.db --prefix /registry/configmaps/',
    '<%= config.bin %> <%= command.id %> backup.db --undecodable',
    '<%= config.bin %> <%= command.id %> /var/lib/etcd --at 27 --value config/db --secrets',
    '<%= config.bin %> <%= command.id %> /var/lib/etcd --revision 1296 --backup backup.db --prefix /registry/deployments/ --format yaml --secrets',
  ];

  static override usage = 'log state [LOG] [--at INDEX|TIME | --revision N] [--prefix PREFIX | --value KEY]';

  static override args = defineLogArgument("Another system's database or backup");

  static override flags = {
    at: createIndexOrTimeFlag('Show the state after this index or at this time. Default: after the last entry.'),
    revision: integerFlag({
      description: 'Show the state of etcd at this revision.',
      helpValue: 'N',
      min: 1,
      max: Number.MAX_SAFE_INTEGER,
      exclusive: ['at', 'machine'],
    }),
    prefix: Flags.string({ description: 'Show only keys with this prefix.', helpValue: 'PREFIX' }),
    value: Flags.string({
      description: 'Print only the value of this key: byte for byte, unless you add --format.',
      helpValue: 'KEY',
      exclusive: ['prefix', 'json'],
    }),
    format: Flags.option({
      description: 'Print Kubernetes objects as kubectl does.',
      options: ['yaml'] as const,
      exclusive: ['json', 'machine'],
    })(),
    undecodable: Flags.boolean({
      description: 'Show only the objects that Kubernetes cannot decode.',
      exclusive: ['value', 'format', 'machine'],
    }),
    ...replayMachineFlag,
    ...backupFlag,
    ...walDirFlag,
    ...encryptionFlag,
    ...secretsFlags,
    ...dirFlags,
    ...logServerFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogState);
    const log = await this.chooseLog(args.log, { command: 'log state', flags, replay: 'state' });
    const machine = await loadReplayMachine(flags.machine);
    if (machine !== undefined) return await this.#printMachineState(log, flags, machine);
    const { prefix = '', value: requestedKey } = flags;
    const keyring = await loadKeyring(flags);
    const state = await this.#readKeys(log, flags);
    const { index, term, objects = [], commitFields } = state;
    // A list is already in memory.
    const allItems: readonly KeyStateItem[] = Array.isArray(state.items) ? state.items : collectItems(state.items);
    if (requestedKey !== undefined) return await this.#writeValue(findItem(requestedKey, allItems), flags, keyring);
    const masker = this.createMasker(flags);
    const matchingItems = allItems.filter((item) => hasPrefix(item, prefix));
    if (matchingItems.length === 0)
      await warnOfStarPrefix(prefix, (meant) => allItems.some((item) => hasPrefix(item, meant)));
    if (flags.undecodable && this.isUnconfirmed && allItems.length === 0)
      throw (await loadForeign()).createUncheckedError(log.name, log.args);
    const check = flags.undecodable ? (await loadForeign()).checkObjects(matchingItems, keyring) : undefined;
    const selectedItems = check?.items ?? matchingItems;
    const verdictError = check?.items.length ? 'damaged' : undefined;
    if (flags.format === 'yaml') {
      await this.#writeYaml(selectedItems, flags, keyring);
      return this.exitIfFailed(verdictError);
    }
    const selectedObjects = objects.filter(
      ({ name, namespace }) => !check && hasPrefix({ key: name, namespace }, prefix),
    );
    const headingJson = {
      type: 'state',
      index,
      term,
      revision: state.revision,
      keys: allItems.length,
      items: selectedItems.length,
      unchecked: check?.unchecked,
      ...commitFields,
    };
    this.printResult({ ...headingJson, ...(objects.length === 0 ? {} : { objects: selectedObjects }) }, () =>
      paragraph(check?.heading ?? formatStateHeading(state, allItems.length, prefix, selectedItems.length)),
    );
    for (const stored of selectedItems) {
      const item = keyring?.decryptItem(stored) ?? stored;
      const value = masker.maskValue(item);
      masker.count(isMaskedValue(item, value));
      await this.writeResult(toStateJsonItem(item, value), () => formatItemLine(item, value));
    }
    if (!this.jsonEnabled()) await this.write(renderObjects(selectedObjects));
    if (allItems.length + objects.length === 0 && state.rows?.size)
      this.note(`To see what else the backup contains: ${suggest('log stats', log.args)}`);
    this.noteMasked(masker);
    keyring?.throwIfEncrypted();
    this.exitIfFailed(verdictError);
  }

  async #readKeys(log: ChosenLog, flags: StateFlags): Promise<KeyState & { readonly commitFields: object }> {
    const { at, revision, backup, prefix = '', value: key } = flags;
    const needsValue = (each: string) => (key === undefined ? each.startsWith(prefix) : each === key);
    // The last state in a database or backup of another system, such as etcd, can be read without a replay.
    const isLastState = (at ?? revision ?? backup) === undefined;
    const fileState = isLastState && !log.stage ? await readStateFile(log.name, needsValue, key) : undefined;
    this.markUnconfirmed(fileState?.doubts);
    if (fileState !== undefined) return { ...fileState, commitFields: { committedThrough: fileState.index } };
    return await this.#replay(log, flags, async (location, options) => {
      const query = { ...options, revision, needsValue };
      if (flags.undecodable && isLastState) return await (await loadForeign()).readServedState(location, query);
      return key === undefined ? readStateAt(location, query) : readKeyAt(location, key, query);
    });
  }

  async #writeYaml(items: readonly KeyStateItem[], flags: StateFlags, keyring?: Decrypter): Promise<void> {
    const { formatItemAsYaml } = await loadForeign();
    const masker = this.createMasker(flags);
    let hasWritten = false;
    for (const stored of items) {
      const item = keyring?.decryptItem(stored) ?? stored;
      const { text, warning } = await formatItemAsYaml(item, masker, process.stdout.isTTY || flags.mask);
      await this.write(text);
      this.noteText(warning);
      hasWritten ||= text !== '';
    }
    this.noteMasked(masker);
    keyring?.throwIfEncrypted();
    if (!hasWritten) throw new RaftError('answered-no', 'There is no object to print.');
  }

  async #printMachineState(log: ChosenLog, flags: StateFlags, machine: MachineType): Promise<void> {
    if (flags.prefix !== undefined || flags.value !== undefined)
      throw createUsageError('--prefix and --value work only with the key-value store.', ['Use --json and jq.']);
    if (!log.stage && (await readStateFile(log.name, () => false)) !== undefined)
      throw createForeignDataError(`${log.name} is a database of etcd, Consul, Nomad or Vault`, machine);
    const { index, term, content, commitFields } = await this.#replay(log, flags, (location, options) => {
      throwIfForeignLog(location, machine);
      return readMachineState(location, { ...options, machine });
    });
    const intro = index === 0n ? 'before the first entry' : `after index ${index} (term ${term})`;
    this.printResult({ type: 'state', index, term, machine: machine.name, ...commitFields, ...content }, () => [
      paragraph(`The state of ${describeMachine(machine.name)} ${intro}:`),
      renderMachineState(content),
    ]);
  }

  async #replay<State extends { readonly index: bigint; readonly note?: string | undefined }>(
    log: ChosenLog,
    { at, ...flags }: StateFlags,
    readState: (location: LogLocation, options: ReplayReadOptions & Pick<StateFlags, 'at'>) => Promise<State>,
  ) {
    const { location, writerStatus, indexAtTime, nodeCommitIndex } = await this.openLog(log, flags);
    this.note(describeTimeFlags({ at }));
    const committedThrough = nodeCommitIndex ?? (await createLogSource(location).readCommitIndex());
    const commitIndex = await readKnownCommitIndex(location, committedThrough);
    let [isSuspect, hasLoss] = [false, false];
    const signs = { onDamage: () => (isSuspect = true), onLoss: () => (hasLoss = true) };
    const state = await withThroughputBar('Replaying', async (bar) => {
      const progress = await createLogProgress(location, bar.update);
      return await readState(location, { at: indexAtTime ?? at, writerStatus, ...signs, progress });
    }).finally(() => this.checkSources(location));
    if (hasLoss) await this.markIfDamaged(location);
    await this.warnIfDamaged(location, isSuspect);
    this.note(state.note);
    if (typeof at === 'bigint' && state.index < at)
      throw createUsageError(`--at ${at} is after the last index, ${state.index}.`);
    this.warnIfUncommitted(state.index, commitIndex);
    return { ...state, commitFields: { committedThrough, ...buildCommitField(state.index, commitIndex) } };
  }

  async #writeValue(stored: KeyStateItem, flags: StateFlags, keyring?: Decrypter): Promise<void> {
    if (flags.format === 'yaml') return await this.#writeYaml([stored], flags, keyring);
    const item = keyring?.decryptItem(stored) ?? stored;
    keyring?.throwIfEncrypted();
    const { key, namespace } = item;
    if (isMaskedValue(item, this.createMasker(flags).maskValue(item)))
      throw createUsageError(
        `The value of "${key}" ${item.isSecret ? 'is' : 'contains'} a secret. To print it, add --secrets.`,
      );
    if (namespace !== undefined)
      this.noteText(`This is the ciphertext of "${key}" in namespace ${namespace}. Only Nomad can decrypt it.`);
    if (checkItem(item) === 'undecodable') this.noteText(`${UNDECODABLE_MARK}.`);
    await this.write(item.value);
  }
}

interface StateFlags extends WalDirFlag {
  readonly at?: bigint | Date | undefined;
  readonly revision?: number | undefined;
  readonly secrets?: boolean;
  readonly mask: boolean;
  readonly backup?: readonly string[] | undefined;
  readonly dir?: string | undefined;
  readonly prefix?: string | undefined;
  readonly value?: string | undefined;
  readonly undecodable?: boolean;
  readonly format?: 'yaml' | undefined;
}

async function readStateFile(name: string, needsValue: (key: string) => boolean, onlyKey?: string) {
  const path = await getReadablePath(name);
  return await (await loadForeignFor(path))?.readStateFileKeys(path, needsValue, name, onlyKey);
}

/** A prefix matches the namespace only if it contains all of it, so that `d` does not select everything in `default`. */
function hasPrefix(item: NamespacedKey, prefix: string): boolean {
  return item.key.startsWith(prefix) || (prefix.includes('/') && qualifyKey(item).startsWith(prefix));
}

function findItem(key: string, items: readonly KeyStateItem[]): KeyStateItem {
  const matches = items.filter((each) => hasKeyName(each, key));
  const item = matches.length === 1 ? matches[0] : matches.find((each) => qualifyKey(each) === key);
  if (item !== undefined) return item;
  if (matches.length === 0) throw new RaftError('answered-no', `There is no key "${key}" in this state.`);
  throw createUsageError(
    `Several namespaces have a variable "${key}". Choose one.`,
    matches.map((each) => `--value ${quoteShellArg(qualifyKey(each))}`),
  );
}
