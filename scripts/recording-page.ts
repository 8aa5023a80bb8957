/**
 * Writes src/operate/recording/page/page-module.ts anew from the script and the style in `browser`. A test compares them.
 *
 *   npx tsx scripts/recording-page.ts
 */
import { writeFileSync } from 'node:fs';
import { PAGE_MODULE, pageModuleText } from '../test/operate/recording/page-module.ts';

writeFileSync(PAGE_MODULE, await pageModuleText());
