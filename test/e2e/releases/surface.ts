import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readDocument, tableIn } from '../../docs/markdown.ts';
import { type CommandSurface, commandSurface, compareCommands } from './command-surface.ts';
import { compareTypes } from './compare-types.ts';
import { compareHttp, type HttpSurface } from './http-surface.ts';
import { RELEASES } from './stored-data.ts';
import { type TypeSurface, typeSurface } from './type-surface.ts';
import { compareUsage, type UsageSurface, usageSurface } from './usage-surface.ts';

/** The surface of the last release. Each release replaces it. */
export const SURFACE_FILE = join(RELEASES, 'surface.json');

/** All that programs and scripts rely on. */
export interface Surface {
  readonly commands: CommandSurface;
  /** Each error code with its HTTP status and exit code. */
  readonly errors: readonly string[];
  readonly types: TypeSurface;
  readonly usage: UsageSurface;
  readonly http: HttpSurface;
}

/** The surface of the current build. Runs clusters for it. */
export async function currentSurface(): Promise<Surface> {
  const usage = usageSurface();
  // Another test holds this table to the code.
  const errors = tableIn(readDocument('docs/reference/http.md'), 'errors').map((cells) => cells.slice(0, 3).join(' '));
  return { commands: commandSurface(), errors, types: typeSurface(), ...(await usage) };
}

export function readRecordedSurface(): Surface {
  return JSON.parse(readFileSync(SURFACE_FILE, 'utf8'));
}

/** What the second surface lacks of the first, a sentence each. Additions are fine. */
export function compareSurfaces(was: Surface, is: Surface): readonly string[] {
  const lostErrors = was.errors.filter((error) => !is.errors.includes(error));
  return [
    ...compareCommands(was.commands, is.commands),
    ...lostErrors.map((error) => `there is no error ${error}`),
    ...compareTypes(was.types, is.types),
    ...compareUsage(was.usage, is.usage),
    ...compareHttp(was.http, is.http),
  ];
}
