// Positional arguments. All set `ignoreStdin`, because oclif would otherwise fill a missing one from standard input.

import * as Args from '@oclif/core/args';

export function requiredArgument(description: string, parse = (text: string) => text) {
  return Args.string({ description, required: true, ignoreStdin: true, parse: async (text) => parse(text) });
}

export function optionalArgument(description: string, parse = (text: string) => text) {
  return Args.string({ description, ignoreStdin: true, parse: async (text) => parse(text) });
}

/**
 * An optional argument that takes one value, in a command that accepts further arguments. oclif's help would mark it
 * as repeatable, so it is hidden, and the command's usage and description must explain it.
 */
export function leadingArgument() {
  return Args.string({ hidden: true, ignoreStdin: true });
}
