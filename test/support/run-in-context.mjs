// Runs a module and its imports in a `vm` context, as Jest does. Node's own modules stay outside, so their errors,
// promises and buffers belong to another realm. Needs `--experimental-vm-modules`.

import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { createContext, runInContext, SourceTextModule, SyntheticModule } from 'node:vm';

const context = createContext();
const globals = runInContext('globalThis', context);
for (const name of Object.getOwnPropertyNames(globalThis)) if (!(name in globals)) globals[name] = globalThis[name];

const modules = new Map();

async function createModule(url) {
  if (url.startsWith('node:')) {
    const exports = await import(url);
    function setExports() {
      for (const [name, value] of Object.entries(exports)) this.setExport(name, value);
    }
    return new SyntheticModule(Object.keys(exports), setExports, { context });
  }
  return new SourceTextModule(readFileSync(new URL(url), 'utf8'), {
    context,
    identifier: url,
    importModuleDynamically: run,
    initializeImportMeta: (meta) => Object.assign(meta, { url }),
  });
}

function load(specifier, parent) {
  const url = specifier.startsWith('.') ? new URL(specifier, parent.identifier).href : import.meta.resolve(specifier);
  if (!modules.has(url)) modules.set(url, createModule(url));
  return modules.get(url);
}

/** Modules that share imports cannot be linked at the same time. */
let linking = Promise.resolve();

async function run(specifier, parent) {
  const module = await load(specifier, parent);
  linking = linking.then(() => module.status === 'unlinked' && module.link(load));
  await linking;
  await module.evaluate();
  return module;
}

await run(pathToFileURL(process.argv[2]).href);
