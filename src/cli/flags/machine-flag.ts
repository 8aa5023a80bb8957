// `--machine`: the name of a built-in state machine, or a file with the user's own.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as Flags from '@oclif/core/flags';
import { createUsageError, getErrorMessage } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { MachineType } from '../../raft/create-machine.ts';
import { CUSTOM_MACHINE, isBuiltInName, MACHINE_NAMES } from '../../raft/machine/machine-name.ts';

/** The value of the flag is a built-in name, or the absolute path of a file that exists. */
export function createMachineFlag(description: string) {
  return Flags.custom<string>({ description, helpValue: 'kv|echo|FILE', parse: async (text) => parseMachine(text) })();
}

function parseMachine(text: string): string {
  if (isBuiltInName(text)) return text;
  if (existsSync(text)) return resolve(text);
  throw createUsageError(`Expected ${MACHINE_NAMES.join(', ')} or a file, but "${text}" does not exist.`);
}

/**
 * Loads a value of `--machine`. The file's default export is a machine from `defineMachine`; or it exports
 * `createMachine()`, which returns a plain one. Errors: `usage`.
 */
export async function loadMachine(nameOrFile: string): Promise<MachineType> {
  // Imported lazily, so that a command that only has the flag starts fast.
  const { getBuiltInType, toDefinedType, toStateMachine } = await import('../../raft/create-machine.ts');
  if (isBuiltInName(nameOrFile)) return getBuiltInType(nameOrFile);
  const { default: exported, createMachine } = await importMachineFile(nameOrFile);
  // A module that was compiled to CommonJS has its default export one level down.
  const definition = Object(exported).default ?? exported;
  if (Object(definition).commands !== undefined) return toDefinedType(definition);
  if (typeof createMachine === 'function')
    return { name: CUSTOM_MACHINE, create: () => toStateMachine(createMachine()) };
  throw createUsageError(`${nameOrFile} does not export a machine.`, ['Add: export default defineMachine({ … })']);
}

/** `query` makes Node load the file anew. Errors: `usage`. */
export async function importMachineFile(file: string, query = ''): Promise<Readonly<Record<string, unknown>>> {
  try {
    return await import(`${pathToFileURL(file).href}${query}`);
  } catch (error) {
    throw createUsageError(`Could not load ${file}: ${getErrorMessage(error)}`, suggestLoadFix(file, error));
  }
}

const TYPESCRIPT_ERROR_CODES = ['ERR_UNKNOWN_FILE_EXTENSION', 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX'];

function suggestLoadFix(file: string, error: unknown): readonly string[] {
  const isTypeScript = /\.[cm]?tsx?$/.test(file);
  if (isTypeScript && (TYPESCRIPT_ERROR_CODES.includes(Object(error).code) || error instanceof SyntaxError))
    return [
      'Node 22.18 and later load TypeScript that has no enums or parameter properties.',
      'Otherwise give the compiled .js file, or install tsx and set NODE_OPTIONS="--import tsx".',
    ];
  return [`node ${quoteShellArg(file)}   # shows the line`];
}
