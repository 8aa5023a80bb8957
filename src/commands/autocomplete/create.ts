import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Command } from '@oclif/core/command';
import { SHELL_FUNCTIONS } from '../../cli/completion/shell-functions.ts';

export class AutocompleteCreate extends Command {
  static override hidden = true;

  static override summary = 'Write the completion scripts to the cache directory.';

  async run(): Promise<void> {
    // oclif's plugin writes the scripts that load the functions, and the completion for PowerShell.
    await this.config.runCommand('autocomplete:base');
    for (const [path, text] of Object.entries(SHELL_FUNCTIONS)) await writeFile(join(this.config.cacheDir, path), text);
  }
}
