// esbuild makes one chunk for each set of entry points that share code, so a command imports up to a hundred chunks, most
// of them tiny. Node takes longer to find and link them than to compile them.

import { createHash } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import { build } from 'esbuild';

/** The code of each output file, by absolute path. */
type Files = ReadonlyMap<string, string>;

/** An import of a shared chunk, as esbuild prints it: the names, if any, and the path. */
const IMPORT_PATTERN = /^import (?:\{([^}]*)\} from )?"(\.[^"]*\/chunk-\w+\.js)";$/gm;

/**
 * Merges the chunks that the same `anchors` import, directly or not. An anchor thus loads the same code in fewer files.
 * Other entry points may also load and run modules that they do not need, so a module must have no side effects. Only
 * `library` is spared that. The merged files cannot form a cycle: whatever reaches a chunk also reaches its imports.
 */
export async function mergeChunks(files: Files, anchors: readonly string[], library: string): Promise<Files> {
  const anchorSets = anchors.map((anchor) => findReachedChunks(files, anchor));
  const reachedSets = [findReachedChunks(files, library), ...anchorSets];
  const targets = new Map<string, string>();
  for (const chunk of new Set(anchorSets.flatMap((reached) => [...reached]))) {
    const signature = reachedSets.map((reached) => Number(reached.has(chunk))).join('');
    targets.set(chunk, join(dirname(chunk), `shared-${signature}.js`));
  }
  const result = new Map([...files].filter(([path]) => !targets.has(path)));
  for (const target of new Set(targets.values())) {
    const chunks = [...targets.keys()].filter((chunk) => targets.get(chunk) === target);
    result.set(target, await bundleChunks(new Map(chunks.map((chunk) => [chunk, readCode(files, chunk)]))));
  }
  return addBuildHash(new Map([...result].map(([path, code]) => [path, redirectImports(code, path, targets)])));
}

/**
 * Renames the files in `chunks`, whose hashes no longer match their code. Otherwise a process that runs while the bundle
 * is replaced could import files of the new one, and get second copies of its own classes.
 */
function addBuildHash(files: Files): Files {
  const hash = createHash('sha256')
    .update([...files.values()].join(''))
    .digest('hex')
    .slice(0, 8);
  const names = new Set(
    [...files.keys()].filter((path) => basename(dirname(path)) === 'chunks').map((path) => basename(path)),
  );
  const rename = (path: string) => (names.has(basename(path)) ? path.replace(/\.js$/, `.${hash}.js`) : path);
  return new Map([...files].map(([path, code]) => [rename(path), code.replace(/(?<=")\.[\w./-]+\.js(?=")/g, rename)]));
}

function findReachedChunks(files: Files, entryPoint: string): ReadonlySet<string> {
  const listImports = (path: string) =>
    Array.from(readCode(files, path).matchAll(IMPORT_PATTERN), ([, , target = '']) => join(dirname(path), target));
  const reached = new Set(listImports(entryPoint));
  for (const chunk of reached) for (const target of listImports(chunk)) reached.add(target);
  return reached;
}

/** Bundles the chunks into one module, which exports all their names and keeps all other imports. */
async function bundleChunks(chunks: Files): Promise<string> {
  const contents = [...chunks].map(([path, code]) => {
    const names = splitNames(/^export \{([^}]*)\};$/m.exec(code)?.[1]).map(([local, exported = local]) => exported);
    return `export { ${names.map((name) => `${name} as ${qualify(name, path)}`).join(', ')} } from "./${basename(path)}";`;
  });
  const byName = new Map([...chunks].map(([path, code]) => [`./${basename(path)}`, code]));
  const { outputFiles } = await build({
    stdin: { contents: contents.join('\n') },
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    write: false,
    logLevel: 'warning',
    plugins: [
      {
        name: 'chunks',
        setup({ onResolve, onLoad }) {
          onResolve({ filter: /./ }, ({ path }) =>
            byName.has(path) ? { path, namespace: 'chunk' } : { external: true },
          );
          onLoad({ filter: /./, namespace: 'chunk' }, ({ path }) => ({ contents: byName.get(path) ?? '' }));
        },
      },
    ],
  });
  return outputFiles.map(({ text }) => text).join('');
}

function redirectImports(code: string, path: string, targets: ReadonlyMap<string, string>): string {
  return code.replace(IMPORT_PATTERN, (statement, names: string | undefined, specifier: string) => {
    const chunk = join(dirname(path), specifier);
    const target = targets.get(chunk);
    if (target === undefined) return statement;
    const list = splitNames(names).map(([name, local = name]) => `${qualify(name, chunk)} as ${local}`);
    return `import { ${list.join(', ')} } from "${dirname(specifier)}/${basename(target)}";`;
  });
}

/** Splits a list such as `a, b as c` into `[a]` and `[b, c]`. */
function splitNames(list = ''): readonly (readonly [name: string, alias: string | undefined])[] {
  return Array.from(list.matchAll(/([\w$]+)(?: as ([\w$]+))?/g), ([, name = '', alias]) => [name, alias]);
}

/** Two chunks may export the same name, so each name gets the hash of its chunk. */
function qualify(name: string, chunk: string): string {
  return `${name}_${basename(chunk, '.js').replace('chunk-', '')}`;
}

function readCode(files: Files, path: string): string {
  const code = files.get(path);
  if (code === undefined) throw new Error(`The bundle has no file ${path}.`);
  return code;
}
