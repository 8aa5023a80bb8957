/**
 * Makes one file of the program and the Node that runs this script, for Linux machines without Node. Needs a C compiler.
 *
 *   npm run single-file                 # writes raft-linux-x64, or the like
 *   npm run single-file -- FILE
 *   npm run single-file -- --unpacked   # writes raft-linux-root, the root directory for deploy/Dockerfile
 */
import { createHash } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { ROOT } from './bundle-program.ts';

const LAUNCHER = join(ROOT, 'scripts/single-file/launcher.c');
const UNPACKED_LAUNCHER = join(ROOT, 'scripts/single-file/unpacked-launcher.c');
const COMPILER_FLAGS = ['-Os', '-Wall', '-static', '-s'];
const UNPACKED_DIRECTORY = '/opt/raft';

const { values, positionals } = parseArgs({ options: { unpacked: { type: 'boolean' } }, allowPositionals: true });
const output = resolve(positionals[0] ?? `raft-linux-${values.unpacked ? 'root' : process.arch}`);

if (process.platform !== 'linux') {
  console.error('The single file is made on Linux, for Linux.');
  process.exit(1);
}

await (values.unpacked ? writeRootDirectory() : writeSingleFile());

async function writeSingleFile(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'raft-single-file-'));
  try {
    const tree = join(directory, 'tree');
    await copyNode(tree);
    copyProgram(tree);
    const { hash, megabytes } = joinFiles(tree, directory);
    const definitions = [`-DHASH="${hash}"`, `-DMEGABYTES=${megabytes}`];
    await execa('cc', [...COMPILER_FLAGS, `-I${directory}`, ...definitions, '-o', output, LAUNCHER], {
      // The assembler looks for the content here.
      cwd: directory,
      stderr: 'inherit',
    });
    console.log(`${output}: ${megabytes} MB, with Node ${process.versions.node}`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** A container with a read-only root has no place to unpack into, and would hold every file twice. */
async function writeRootDirectory(): Promise<void> {
  const tree = join(output, UNPACKED_DIRECTORY);
  rmSync(tree, { recursive: true, force: true });
  await copyNode(tree);
  copyProgram(tree);
  for (const path of ['bin', 'tmp', 'var/lib/raft']) mkdirSync(join(output, path), { recursive: true });
  chmodSync(join(output, 'tmp'), 0o1777);
  const flags = [...COMPILER_FLAGS, `-DDIRECTORY="${UNPACKED_DIRECTORY}"`];
  await execa('cc', [...flags, '-o', join(output, 'bin/raft'), UNPACKED_LAUNCHER], { stderr: 'inherit' });
  // The container's user is not the owner, and the umask may have excluded others.
  await execa('chmod', ['-R', 'a+rX', 'bin', 'opt', 'var'], { cwd: output });
  console.log(`${output}: with Node ${process.versions.node}`);
}

/** Copies Node without its debug symbols, and the libraries that it needs, with their loader. */
async function copyNode(tree: string): Promise<void> {
  mkdirSync(join(tree, 'lib'), { recursive: true });
  await execa('strip', ['-o', join(tree, 'node'), process.execPath]);
  const { stdout } = await execa('ldd', [process.execPath]);
  for (const [path] of stdout.matchAll(/\/\S+/g)) {
    const isLoader = basename(path).startsWith('ld-');
    // Its name is what `ps` and `top` show.
    copyFileSync(path, isLoader ? join(tree, 'raft') : join(tree, 'lib', basename(path)));
  }
}

function copyProgram(tree: string): void {
  for (const name of ['bin/run.js', 'dist', 'oclif.manifest.json', 'package.json', 'LICENSE']) {
    const isNeeded = (path: string) => !/\.d\.ts$|\.tsbuildinfo$|index\.cjs$/.test(path);
    cpSync(join(ROOT, name), join(tree, name), { recursive: true, filter: isNeeded });
  }
  cpSync(join(ROOT, 'scripts/single-file/single-file.js'), join(tree, 'bin/single-file.js'));
}

/** Writes all files of the tree into one, and the table of them that the launcher includes. */
function joinFiles(tree: string, into: string): { readonly hash: string; readonly megabytes: number } {
  const paths = readdirSync(tree, { recursive: true, encoding: 'utf8' }).sort();
  const files = paths.filter((path) => statSync(join(tree, path)).isFile());
  const contents = files.map((path) => readFileSync(join(tree, path)));
  const rows: string[] = [];
  let start = 0;
  for (const [i, path] of files.entries()) {
    const size = contents[i]?.length ?? 0;
    const mode = path === 'raft' || path === 'node' ? '0755' : '0644';
    rows.push(`{${JSON.stringify(path)}, ${start}, ${size}, ${mode}},`);
    start += size;
  }
  const content = Buffer.concat(contents);
  writeFileSync(join(into, 'content'), content);
  writeFileSync(join(into, 'files.h'), rows.join('\n'));
  const hash = createHash('sha256').update(rows.join()).update(content).digest('hex').slice(0, 16);
  return { hash, megabytes: Math.ceil(start / 1e6) };
}
