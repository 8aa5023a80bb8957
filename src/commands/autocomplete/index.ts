import * as Args from '@oclif/core/args';
import { Command } from '@oclif/core/command';
import * as Flags from '@oclif/core/flags';

const SETUP_BY_SHELL: Readonly<Record<string, string>> = {
  zsh: 'raft autocomplete script zsh >> ~/.zshrc; source ~/.zshrc',
  bash: 'raft autocomplete script bash >> ~/.bashrc; source ~/.bashrc',
  powershell:
    'New-Item -Type Directory -Force (Split-Path $PROFILE); raft autocomplete script powershell | Add-Content $PROFILE; . $PROFILE',
};

export class Autocomplete extends Command {
  static override summary = 'Set up shell completion.';

  static override description =
    'In bash and zsh, Tab completes commands, flags, their values, files and the nodes of a local cluster. It uses no network. If bash runs as a login shell, as on macOS, use ~/.bash_profile instead of ~/.bashrc.';

  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> zsh'];

  static override args = {
    shell: Args.string({ description: 'Default: your shell.', options: Object.keys(SETUP_BY_SHELL) }),
  };

  static override flags = {
    'refresh-cache': Flags.boolean({ char: 'r', description: 'Only update the installed scripts.' }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(Autocomplete);
    await this.config.runCommand('autocomplete:create');
    if (flags['refresh-cache']) return;
    const setup = SETUP_BY_SHELL[args.shell ?? this.config.shell] ?? Object.values(SETUP_BY_SHELL).join('\n  ');
    this.log(`To turn on completion, run the line for your shell once:\n\n  ${setup}`);
  }
}
