/** Bundles the program into `dist`, where `tsc` writes only the type declarations. Run by `npm run build`. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleProgram, ROOT } from './bundle-program.ts';

const DIST = join(ROOT, 'dist');

const { inputs } = await bundleProgram(DIST);
const packages = new Set(Object.keys(inputs).flatMap((input) => packageOf(input) ?? []));
writeFileSync(join(DIST, 'LICENSES.txt'), [...packages].sort().map(licenceOf).join('\n'));

function packageOf(input: string): string | undefined {
  return /^node_modules\/(?:.*node_modules\/)?(?:@[^/]+\/)?[^/]+/.exec(input)?.[0];
}

function licenceOf(directory: string): string {
  const { name, version, license } = JSON.parse(readFileSync(join(ROOT, directory, 'package.json'), 'utf8'));
  const file = readdirSync(join(ROOT, directory)).find((item) => /^licen[cs]e/i.test(item));
  // A package that is published without its license needs a copy in `scripts/licenses`, or the build fails.
  const path = file === undefined ? join('scripts/licenses', `${name}.txt`) : join(directory, file);
  const text = readFileSync(join(ROOT, path), 'utf8').trim();
  return `${name} ${version} (${license})\n\n${text}\n\n${'-'.repeat(80)}\n`;
}
