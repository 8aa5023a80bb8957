import { pathToFileURL } from 'node:url';
import { Command } from '@oclif/core/command';
import { printChoices } from '../../cli/completion/print-choices.ts';

export class AutocompleteLine extends Command {
  static override hidden = true;

  static override summary =
    'Complete the line on standard input: print "files" or "words", then each WORD:DESCRIPTION.';

  async run(): Promise<void> {
    await this.parse(AutocompleteLine);
    await printChoices(pathToFileURL(`${this.config.root}/`));
  }
}
