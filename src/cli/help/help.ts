import type { Interfaces } from '@oclif/core';
import type { Command } from '@oclif/core/command';
import { CommandHelp, Help } from '@oclif/core/help';
import { hasCommonSwitch } from '../flags/words.ts';
import { getSurface } from '../io/output.ts';
import { getProgramName } from '../render-suggestions.ts';
import { renderRootHelp, SHORT_LINES_MAX } from '../root-help.ts';
import { formatUsageParameters } from '../unknown-command.ts';
import { listGroupedFlags, sortCommonFirst } from './flag-groups.ts';
import { wrapExample } from './wrap-example.ts';

const SHORT_COLUMNS_MAX = 80;
const SHORT_EXAMPLES_MAX = 3;
/** The short help shows fewer examples rather than fewer flags than this. */
const SHORT_FLAGS_MIN = 3;
const SHORT_FLAGS_MAX = 8;

/** Prints everything for `--help`, and one screen for `-h`. `npm run readme` uses it for the command reference. */
export class RaftHelp extends Help {
  #isShort = false;

  override async showHelp(argv: string[]): Promise<void> {
    this.#isShort = hasCommonSwitch(argv, '-h') && !hasCommonSwitch(argv, '--help');
    if (this.#isShort) this.opts.maxWidth = Math.min(this.opts.maxWidth, SHORT_COLUMNS_MAX);
    if (process.stdout.isTTY) this.opts.stripAnsi = !getSurface(process.stdout).hasColors;
    await super.showHelp(argv);
  }

  protected override async showRootHelp(): Promise<void> {
    this.log(renderRootHelp(this.#isShort));
  }

  protected override async showTopicHelp(topic: Interfaces.Topic): Promise<void> {
    if (!this.#isShort) return await super.showTopicHelp(topic);
    const commands = this.#listSubcommands(topic.name).map((each) => ({ ...each, id: each.id.replace(/.*:/, '') }));
    this.log(this.#renderShortPage(topic.description, this.formatCommands(commands), `${topic.name} COMMAND`));
  }

  override async showCommandHelp(command: Command.Loadable): Promise<void> {
    if (!this.#isShort) return await super.showCommandHelp({ ...command });
    const id = command.id.replaceAll(':', ' ');
    const usage = [command, ...this.#listSubcommands(command.id)].flatMap(
      (each) => each.usage ?? `${each.id.replaceAll(':', ' ')}${formatUsageParameters(each)} [FLAGS]`,
    );
    const examples = command.examples?.slice(0, SHORT_EXAMPLES_MAX) ?? [];
    const flags = sortCommonFirst(listGroupedFlags(command), { ...command, examples })
      .slice(0, SHORT_FLAGS_MAX)
      .map((flag) => ({ ...flag, helpGroup: '' }));
    for (;;) {
      const body = this.#createPage({ ...command, id, usage, examples, description: '' }, flags).generate();
      const page = this.#renderShortPage(this.summary(command), body, id);
      if (page.split('\n').length <= SHORT_LINES_MAX || flags.length === 0) return this.log(page);
      (flags.length <= SHORT_FLAGS_MIN && examples.length > 1 ? examples : flags).pop();
    }
  }

  protected override getCommandHelpClass(command: Command.Loadable): CommandHelp {
    return this.#createPage(command, listGroupedFlags(command));
  }

  #createPage(command: Command.Loadable, flagList: readonly Command.Flag.Cached[]): CommandHelp {
    const flags = Object.fromEntries(flagList.map((flag) => [flag.name, flag]));
    return new CommandPage({ ...command, flags }, this.config, { ...this.opts, flagSortOrder: 'none' });
  }

  #listSubcommands(id: string): readonly Command.Loadable[] {
    return this.sortedCommands.filter((each) => each.id.startsWith(`${id}:`));
  }

  #renderShortPage(summary: string | undefined, body: string, name: string): string {
    return `${this.wrap(summary ?? '', 0)}\n\n${body}\n\nAll flags and details: ${getProgramName()} ${name} --help`;
  }
}

/** The sections below a command's summary. */
class CommandPage extends CommandHelp {
  protected override sections() {
    const isLeading = ({ header }: { header: string }) => header === 'USAGE' || header === 'EXAMPLES';
    return super.sections().toSorted((a, b) => Number(isLeading(b)) - Number(isLeading(a)));
  }

  /** oclif would repeat the summary here. If a command has none, its description has already served as one. */
  protected override description(): string | undefined {
    return this.command.summary && this.wrap(this.command.description ?? '');
  }

  protected override examples(): string | undefined {
    const lines = this.command.examples?.flatMap((each) =>
      typeof each === 'string'
        ? this.#wrapExample(each)
        : [this.wrap(each.description), this.#wrapExample(each.command)],
    );
    return lines?.join('\n');
  }

  #wrapExample(example: string): string {
    return wrapExample(`$ ${this.render(example)}`, this.opts.maxWidth);
  }
}
