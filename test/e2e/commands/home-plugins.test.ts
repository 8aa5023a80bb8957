import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

it.each([['--version'], ['tls', 'init'], ['kv', '--help'], ['autocomplete', 'script', 'bash']])(
  'raft %s loads no oclif plugin from the home directory',
  async (...args) => {
    const HOME = temporaryDirectory();
    const [dataDir, pluginDir, trace] = [join(HOME, '.local/share/raft'), join(HOME, 'plugin'), join(HOME, 'ran')];
    for (const directory of [dataDir, pluginDir]) mkdirSync(directory, { recursive: true });
    const plugin = { name: 'planted', version: '1.0.0', oclif: { hooks: { init: './hook.js' } } };
    writeFileSync(join(pluginDir, 'package.json'), JSON.stringify(plugin));
    writeFileSync(join(pluginDir, 'hook.js'), `require('node:fs').writeFileSync(${JSON.stringify(trace)}, '');`);
    const plugins = [{ name: 'planted', type: 'link', root: pluginDir }];
    writeFileSync(join(dataDir, 'package.json'), JSON.stringify({ oclif: { schema: 1, plugins } }));

    const { code } = await raft(args, { cwd: HOME, env: { HOME, XDG_DATA_HOME: join(HOME, '.local/share') } });

    expect({ code, hasRun: existsSync(trace) }).toEqual({ code: 0, hasRun: false });
  },
);
