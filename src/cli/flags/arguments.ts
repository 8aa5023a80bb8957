// Positional arguments. All set `ignoreStdin`, because oclif would otherwise fill a missing one from standard input.

import * as Args from '@oclif/core/args';

export function requiredArgument(description: string, parse = (text: string) => text) {
  return Args.string({ description, required: true, ignoreStdin: true, parse: async (text) => parse(text) });
}

export function optionalArgument(description: string, parse = (text: string) => text) {
  return Args.string({ description, ignoreStdin: true, parse: async (text) => parse(text) });
}
