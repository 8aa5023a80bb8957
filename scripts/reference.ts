/** Regenerates the library reference and the schema of the JSON reports. Run by `npm run fix`. */
import { writeFileSync } from 'node:fs';
import { LIBRARY_PAGE, renderLibraryPage } from './reference/pages.ts';
import { buildReportSchema, SCHEMA_FILE } from './reference/report-schema.ts';

writeFileSync(LIBRARY_PAGE, renderLibraryPage());
// On one line, so that the formatter breaks only what is too long.
writeFileSync(SCHEMA_FILE, JSON.stringify(buildReportSchema()));
