import { rm } from 'node:fs/promises';
import * as Flags from '@oclif/core/flags';
import { leadingArgument, optionalArgument } from '../../../cli/flags/arguments.ts';
import { integerFlag } from '../../../cli/flags/flags.ts';
import { createTimeFlag, describeTimeFlags } from '../../../cli/flags/time-flag.ts';
import { printToStderr } from '../../../cli/io/output.ts';
import { withThroughputBar } from '../../../cli/io/progress-bar.ts';
import { warnOfStarPrefix } from '../../../cli/kv/star-prefix.ts';
import { backupFlag } from '../../../cli/log/backup-flag.ts';
import { chooseInstalledLog } from '../../../cli/log/choose-log.ts';
import { encryptionFlag } from '../../../cli/log/encryption-flag.ts';
import { LogCommand } from '../../../cli/log/log-command.ts';
import { walDirFlag } from '../../../cli/log/wal-dir-flag.ts';
import { openHistory } from '../../../inspect/log/locate.ts';
import { createLogProgress } from '../../../inspect/log/progress.ts';
import { createUsageError, RaftError } from '../../../lib/errors.ts';
import { createWriteError } from '../../../lib/fs-errors.ts';
import { writeFileAtomic } from '../../../lib/sys/atomic-write.ts';
import { checkDestination } from '../../../lib/sys/check-path.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { readEncryptionConfig } from '../../formats.ts';
import { planAccident, reviewRelated, reviewSelection } from '../undelete/accident.ts';
import { type FoundDeletions, findDeletions } from '../undelete/find-deletions.ts';
import { createPlan, listNeedingKeys, type UndeletePlan } from '../undelete/plan.ts';
import { MORE_SOURCES } from '../undelete/remarks.ts';
import { hasSelector, selectListed, type UndeleteRequest } from '../undelete/select.ts';
import { locateMember, memberFlag } from './member-flag.ts';
import { createEmptyListError, createUnmatchedError, formatAlternatives, type Invocation } from './undelete-advice.ts';
import {
  formatColumns,
  listDeletions,
  listRanges,
  RANGE_NOTE,
  type Row,
  renderPlan,
  renderRemarks,
  toJsonPlan,
  toJsonRemarks,
} from './undelete-lines.ts';

export abstract class UndeleteCommand extends LogCommand {
  static override strict = false;

  static override args = {
    log: leadingArgument(),
    names: optionalArgument('Only these objects, such as deployment/api or configmaps, or these keys.'),
  };

  static override flags = {
    namespace: Flags.string({ char: 'n', description: 'Only this namespace and its objects.', helpValue: 'NAME' }),
    prefix: Flags.string({ description: 'Only keys with this prefix.', helpValue: 'PREFIX' }),
    'etcd-prefix': Flags.string({
      description: 'If Kubernetes clusters share this etcd, only the one with this prefix.',
      helpValue: 'PREFIX',
    }),
    since: createTimeFlag('Only deletions since this time: 2026-12-21T14:05:00Z, 14:05 (today) or 15m (ago).'),
    until: createTimeFlag('Only deletions up to this time.', { isEnd: true }),
    earlier: integerFlag({
      description: 'Skip the last N deletions of each key.',
      helpValue: 'N',
      min: 1,
      max: Number.MAX_SAFE_INTEGER,
    }),
    output: Flags.string({
      char: 'o',
      parse: async (text) => checkDestination(text),
      description: 'Write to this new file (mode 0600).',
      helpValue: 'FILE',
    }),
    secrets: Flags.boolean({ description: 'Also write Kubernetes Secrets and decrypted objects.' }),
    ...encryptionFlag,
    ...memberFlag,
    ...backupFlag,
    ...walDirFlag,
  };

  /** Facts about the whole selection. They go into the first JSON object, because scripts expect no other lines. */
  #summary = {};

  protected override printJson(value: unknown): void {
    super.printJson({ ...(value as object), ...this.#summary });
  }

  async run(): Promise<void> {
    const { args, operands, flags } = await this.parse(UndeleteCommand);
    const { since, until, output } = flags;
    const request = { ...flags, names: operands.slice(1) };
    if (output !== undefined && !hasSelector(request))
      throw createUsageError('Choose what to write: KIND/NAME, a key, --namespace, --prefix or --since.');
    if (output === '-') throw createUsageError('--output needs a file name.');
    const config = flags['encryption-config'];
    const keyring = config === undefined ? undefined : await readEncryptionConfig(config);
    const log =
      args.log ?? (await chooseInstalledLog({ command: 'log undelete', program: 'etcd', flags, note: this.note }));
    const { location } = await this.requirePast(log, flags);
    if (openHistory(location) === undefined)
      throw new RaftError('unsupported', `${log} is not etcd data.`, {
        suggestions: [suggest('log blame', ['KEY', log], 'shows the earlier values of a key')],
      });
    this.note(describeTimeFlags({ since, until }));
    const members = await Promise.all((flags.member ?? []).map(locateMember));
    let hasLoss = false;
    const onLoss = () => (hasLoss = true);
    const options = { members, etcdPrefix: flags['etcd-prefix'], decrypt: keyring?.decrypt, onLoss };
    const found = await withThroughputBar('Replaying', async ({ update }) =>
      findDeletions(location, request, { ...options, progress: await createLogProgress(location, update) }),
    ).finally(() => this.checkSources(location));
    if (hasLoss) await this.markIfDamaged(location);
    const { history, selected, notes, unmatched } = found;
    for (const note of notes) this.note(note);
    if (selected.length === 0) await warnOfStarPrefix(flags.prefix);
    const ranges = listRanges(found.ranges, history);
    if (ranges.length > 0) this.#summary = { ranges: ranges.map(({ json }) => json) };
    if (unmatched.length > 0) {
      await this.#printRows([], ranges);
      throw createUnmatchedError(found, request, { log, flags });
    }
    if (output === undefined || selected.length === 0) {
      await this.#printList(found, ranges, request, { log, flags });
      return keyring?.throwIfEncrypted(listNeedingKeys(selected, /* includesSecrets */ true));
    }
    const plan = planAccident(history, selected, { ...request, output });
    const wanted = [...plan.written, ...(plan.remarks.get('encrypted') ?? [])];
    keyring?.throwIfEncrypted(listNeedingKeys(wanted, flags.secrets));
    await writeFiles(plan);
    reviewSelection({ plan, history, request });
    const alternatives = formatAlternatives(plan, { log, flags });
    this.printResult(toJsonPlan(plan, alternatives), () =>
      renderPlan(plan, history, ranges, alternatives, this.advise),
    );
    if (plan.files.length === 0) throw new RaftError('answered-no', `Nothing is left to write to ${output}.`);
  }

  async #printRows(deletions: readonly Row[], ranges: readonly Row[]) {
    if (this.jsonEnabled()) {
      for (const { json } of deletions) {
        await this.writeJson({ ...json, ...this.#summary });
        this.#summary = {};
      }
      return;
    }
    const rows = [...ranges, ...deletions].sort((a, b) => a.position - b.position);
    if (rows.length > 0) this.print(formatColumns('deleted', 'what'));
    for (const { line } of rows) await this.write(`${line}\n`);
    if (rows.some(({ json }) => json.timeIs === 'about' || json.timeIs === 'after'))
      this.note('~ marks an estimated time. > means at some point after that time.');
    if (ranges.length > 0) this.noteText([RANGE_NOTE, MORE_SOURCES.split('\n')]);
  }

  async #printList(found: FoundDeletions, ranges: readonly Row[], request: UndeleteRequest, invocation: Invocation) {
    const { history, selected } = found;
    const isGrouped = !hasSelector({ ...request, since: undefined }) && !this.jsonEnabled();
    const listed = selectListed(selected, request.names);
    const plan = createPlan(listed, request);
    if (hasSelector(request) || listed.length === 0) reviewRelated({ plan, history, request }, listed);
    const alternatives = formatAlternatives(plan, invocation);
    if (plan.remarks.size > 0) Object.assign(this.#summary, toJsonRemarks(plan, alternatives));
    await this.#printRows([...listDeletions(listed, history, isGrouped)], ranges);
    if (!this.jsonEnabled()) printToStderr(renderRemarks(plan, alternatives, this.advise));
    if (listed.length === 0) throw createEmptyListError(found, request, invocation);
    if (this.jsonEnabled()) return;
    if (selected.some(({ object, end }) => object?.resource === 'persistentvolumeclaims' && !Number.isFinite(end)))
      this.note('Do not stop the pods of a terminating claim yet: that can erase its volume.');
    if (ranges.length === 0 && selected.some(({ isValueKnown }) => !isValueKnown))
      this.noteText(['Some values are unknown.', MORE_SOURCES.split('\n')]);
    const choice = hasSelector(request) ? '' : 'name what you need and ';
    this.note(`Nothing was restored. To get a file that you can apply, ${choice}add --output FILE.`);
  }
}

/** Writes all files or none, so that the command can be repeated. */
async function writeFiles({ files }: UndeletePlan): Promise<void> {
  for (const [i, { path, chunks }] of files.entries())
    await writeFileAtomic(path, chunks).catch(async (cause: unknown) => {
      for (const written of files.slice(0, i)) await rm(written.path);
      throw createWriteError(path, cause);
    });
}
