import { prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { RowWriter } from '../../cli/io/row-writer.ts';
import { defineLogArgument, findLog } from '../../cli/log/find-log.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import { noteUntimedEntries, resolveSelection } from '../../cli/log/resolve-selection.ts';
import { describeNoMatch, selectionFlags, tailFlag } from '../../cli/log/selection-flags.ts';
import { logServerFlags } from '../../cli/log/server-flags.ts';
import { dumpLog } from '../../inspect/log/entry/output-rows.ts';
import { MatchCount } from '../../inspect/log/entry/selection.ts';

export class LogDump extends LogCommand {
  static override summary = 'Print a log as JSON lines, including any damaged regions.';

  static override description =
    prose`Each entry has the fields offset, index, term, size, kind, command and text, plus checksum if the log format
has checksums. "command" is base64. In raft's own logs, "text" is null if the entry has no text (a no-op, for example)
or is not UTF-8; for other systems, it describes the command. Index and term are strings.
Some entries also have time (from the leader's clock), caller or configuration. Those of kind "session" have session,
sequence and clientCommand, which is the command without its session header, in base64. Without --secrets, an entry
of another system that has secrets has "masked" in place of "command".

Damage is reported with the fields offset, length, problem and detail. Only --from, --to and --tail can filter it out.
A healthy log can end with a "zero-tail" problem, which is preallocated space; for a verdict, run raft log verify. If you pass a
data directory that stores its log in segment files, every object also names its "segment". Safe to run on a live node.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1',
    '<%= config.bin %> <%= command.id %> ./node1/log/00000000000000000001.log --from 100 --to 199',
    `<%= config.bin %> <%= command.id %> node1 --where 'op == "put" && key.startsWith("user/")'`,
  ];

  static override args = defineLogArgument();
  static override flags = { ...secretsFlags, ...selectionFlags, ...tailFlag, ...dirFlags, ...logServerFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogDump);
    const log = await this.chooseLog(args.log, { command: 'log dump', flags, replay: 'none' });
    const { location, writerStatus } = await this.openLog(log, flags, findLog);
    const selection = await resolveSelection(location, flags, this.note);
    const matchCount = new MatchCount();
    const masker = this.createMasker(flags);
    await using rows = new RowWriter();
    for await (const row of dumpLog(location, { writerStatus, selection, matches: matchCount, secrets: masker }))
      await rows.write(this.formatJsonRow(row));
    await rows.flush();
    this.noteMasked(masker);
    this.note(describeNoMatch(flags, matchCount));
    noteUntimedEntries(selection, this.note);
  }
}
