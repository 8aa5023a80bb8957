import { BaseCommand, prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { findLog, logArgument } from '../../cli/log/find-log.ts';
import { resolveSelection } from '../../cli/log/resolve-selection.ts';
import { createMaskerFromFlags, getSecretsWarning, maskFlag } from '../../cli/log/secrets.ts';
import { describeNoMatch, selectionFlags } from '../../cli/log/selection-flags.ts';
import { dumpLog } from '../../inspect/entry/output-rows.ts';
import { MatchCount } from '../../inspect/entry/selection.ts';
import { throwIfNotALog } from '../../inspect/source/require-log.ts';

export class LogDump extends BaseCommand {
  static override summary = 'Print the entries and the damage of a log as JSON, one object per line.';

  static override description =
    prose`An entry is {"offset","index","term","size","kind","checksum","command","text"}, with the command in base64
and text null if it is not UTF-8. No-ops and commands in a session also have the "time" of the leader's clock. Damage
is {"offset","length","problem","detail"}, and is always shown. For a data directory, each also has its "segment".
Index and term are strings, so that no reader rounds them. The command is read-only and works while a node is writing.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1',
    '<%= config.bin %> <%= command.id %> ./node1/log/00000000000000000001.log --from 100 --to 199',
    `<%= config.bin %> <%= command.id %> node1 --where 'op == "put" && key.startsWith("user/")'`,
  ];

  static override args = logArgument;
  static override flags = { ...maskFlag, ...selectionFlags, ...dirFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogDump);
    // `writer` tells whether a node is writing to the log.
    const { location, writer } = await findLog(args.log, flags.dir, (text) => this.note(text));
    await throwIfNotALog(location);
    const selection = await resolveSelection(location, flags, (text) => this.note(text));
    const matchCount = new MatchCount();
    // `exact` output is for programs, so secrets are masked only with `--mask`.
    const masker = createMaskerFromFlags(flags, 'exact');
    for await (const row of dumpLog(location, { writer, selection, matches: matchCount, secrets: masker }))
      await this.writeJson(row);
    this.noteIfDefined(getSecretsWarning(flags, masker));
    this.noteIfDefined(describeNoMatch(flags, matchCount));
  }
}
