// Runs `raft autocomplete line`. The user waits for it after each Tab, so `bin/run.js` calls it without loading oclif.

import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { text } from 'node:stream/consumers';
import type { Command, Interfaces } from '@oclif/core';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { completeLine } from './complete.ts';

/** `root` is the directory of package.json, as a file URL. */
export async function printChoices(root: URL): Promise<void> {
  const read = (name: string) => JSON.parse(readFileSync(new URL(name, root), 'utf8'));
  const commands = Object.values<Command.Cached>(read('oclif.manifest.json').commands);
  commands.sort((a, b) => (a.id < b.id ? -1 : 1));
  const topics = [
    ...Object.entries<Interfaces.Topic>(read('package.json').oclif.topics).map(([name, topic]) => ({ ...topic, name })),
    // A command such as `backup` is also a topic.
    ...commands.map(({ id, summary }) => ({ name: id, description: summary })),
  ];
  const { choices, hasFiles } = await completeLine(await text(process.stdin), { commands, topics, listNodeNames });
  const lines = choices.map(([word, description]) => (description ? `${word}:${description.split('\n')[0]}` : word));
  // The shell stops reading if the user presses Ctrl-C.
  process.stdout.on('error', () => {}).write(`${[hasFiles ? 'files' : 'words', ...lines].join('\n')}\n`);
}

async function listNodeNames(dir = DEFAULT_CLUSTER_DIR): Promise<readonly string[]> {
  const { peekCluster } = await import('../../operate/local/cluster-file.ts');
  return (await peekCluster(dir.replace(/^~(?=\/)/, homedir)))?.nodes.map(({ name }) => name) ?? [];
}
