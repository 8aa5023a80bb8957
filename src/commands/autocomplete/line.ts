import { text } from 'node:stream/consumers';
import { Command } from '@oclif/core/command';
import { completeLine } from '../../cli/completion/complete.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';

export class AutocompleteLine extends Command {
  static override hidden = true;

  static override summary =
    'Complete the line on standard input: print "files" or "words", then each WORD:DESCRIPTION.';

  async run(): Promise<void> {
    await this.parse(AutocompleteLine);
    const { commands, topics, home } = this.config;
    const listNodeNames = async (dir = DEFAULT_CLUSTER_DIR) => {
      const { peekCluster } = await import('../../operate/local/cluster-file.ts');
      return (await peekCluster(dir.replace(/^~(?=\/)/, home)))?.nodes.map(({ name }) => name) ?? [];
    };
    const { choices, hasFiles } = await completeLine(await text(process.stdin), { commands, topics, listNodeNames });
    const lines = choices.map(([word, description]) => (description ? `${word}:${description.split('\n')[0]}` : word));
    this.log([hasFiles ? 'files' : 'words', ...lines].join('\n'));
  }
}
