/**
 * Records what the current build stores, and everything that programs can rely on, as fixtures for all later releases
 * (test/fixtures/releases). Run it at each release:
 *
 *     npm run release:record
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { recordData } from '../test/e2e/releases/record-data.ts';
import { recordSavedFiles } from '../test/e2e/releases/record-saved-files.ts';
import { RELEASES } from '../test/e2e/releases/stored-data.ts';
import { currentSurface, SURFACE_FILE } from '../test/e2e/releases/surface.ts';

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));
if (existsSync(join(RELEASES, `${version}-single.json`))) {
  console.error(`${version} is recorded already. Set the next version in package.json first.`);
  process.exit(1);
}
const names = [...(await recordData(version)), await recordSavedFiles(version)];
writeFileSync(SURFACE_FILE, `${JSON.stringify(await currentSurface())}\n`);
console.log(`Recorded ${names.join(', ')} and the surface in ${RELEASES}.`);
console.log(`Add ${version} to RELEASE_LEVELS in test/e2e/releases/stored-data.ts, so that the tests open them.`);
