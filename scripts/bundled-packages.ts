/** Lists the packages in the bundle, which npm and scanners cannot see in an installed raft. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Metafile } from 'esbuild';
import { ROOT } from './bundle-program.ts';

const PACKAGE_DIRECTORY = /^node_modules\/(?:.*node_modules\/)?(?:@[^/]+\/)?[^/]+/;

interface Package {
  readonly directory: string;
  readonly name: string;
  readonly version: string;
  readonly license: string;
}

/** Returns each version of a package once, even if npm has installed it in several directories. */
export function readBundledPackages({ outputs }: Metafile): readonly Package[] {
  // esbuild also reads packages of which no code is used.
  const modules = Object.values(outputs)
    .flatMap(({ inputs }) => Object.entries(inputs))
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0);
  const directories = new Set(modules.flatMap(([path]) => PACKAGE_DIRECTORY.exec(path)?.[0] ?? []));
  const packages = [...directories].sort().map(readPackage);
  return [...new Map(packages.map((each) => [formatPackageUrl(each), each])).values()];
}

export function formatLicense({ directory, name, version, license }: Package): string {
  const file = readdirSync(join(ROOT, directory)).find((item) => /^licen[cs]e/i.test(item));
  // A package that is published without its license needs a copy in `scripts/licenses`, or the build fails.
  const path = file === undefined ? join('scripts/licenses', `${name}.txt`) : join(directory, file);
  const text = readFileSync(join(ROOT, path), 'utf8').trim();
  return `${name} ${version} (${license})\n\n${text}\n\n${'-'.repeat(80)}\n`;
}

/** Formats a CycloneDX bill of materials. It has no timestamp or serial number, so that the build is reproducible. */
export function formatSbom(packages: readonly Package[]): string {
  const sbom = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: buildComponent('application', readPackage('.')) },
    components: packages.map((each) => buildComponent('library', each)),
  };
  return `${JSON.stringify(sbom, undefined, 2)}\n`;
}

function readPackage(directory: string): Package {
  const { name, version, license } = JSON.parse(readFileSync(join(ROOT, directory, 'package.json'), 'utf8'));
  return { directory, name, version, license };
}

function buildComponent(type: 'application' | 'library', source: Package) {
  const { name, version, license } = source;
  const purl = formatPackageUrl(source);
  return { type, 'bom-ref': purl, name, version, purl, licenses: [{ expression: license }] };
}

function formatPackageUrl({ name, version }: Package): string {
  return `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`;
}
