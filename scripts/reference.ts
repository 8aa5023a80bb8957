/** Regenerates the references of the library and the JSON reports. Run by `npm run fix`. */
import { writeFileSync } from 'node:fs';
import { renderReferencePages } from './reference/pages.ts';

for (const [path, text] of renderReferencePages()) writeFileSync(path, text);
