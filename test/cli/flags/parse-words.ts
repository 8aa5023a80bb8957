import { join } from 'node:path';
import { type Command, Config } from '@oclif/core';
import { expect } from 'vitest';
import { BaseCommand } from '../../../src/cli/base-command.ts';
import { readTokens } from '../../../src/cli/flags/words.ts';
import { Dice } from '../../support/fuzz-dice.ts';

const config = await Config.load({
  root: join(import.meta.dirname, '../../..'),
  userPlugins: false,
  devPlugins: false,
});

type Parsable = Pick<typeof Command, 'args' | 'flags' | 'strict'>;

export async function parse({ args, flags, strict }: Parsable, words: string[]) {
  class Probe extends BaseCommand {
    static override id = 'probe';
    static override args = args;
    static override flags = flags;
    static override strict = strict;

    async run(): Promise<void> {}

    async read() {
      return { ...(await this.parse(Probe)), isJson: this.jsonEnabled() };
    }
  }
  return await new Probe(words, config).read();
}

/** Few words, so that operands and values repeat each other. */
const WORDS = ['a', 'b', 'a@3', '-5'] as const;
const VALUES = [...WORDS, '--', '--cacert=a', '--json=true'] as const;
const AFTER_DASHES = [...VALUES, '--json', '--dir', '--tls'] as const;

/** Parses random lines of each command. In each flag, `?` stands for a random value. */
export async function expectFlagsAnywhere(
  seed: number,
  commands: readonly { command: Parsable & { readonly name: string }; flags: readonly string[] }[],
): Promise<void> {
  const dice = new Dice(String(seed));
  for (const { command, flags } of commands)
    for (let round = 0; round < 25; round++) {
      const count = command.strict ? Object.keys(command.args).length : dice.integer(1, 5);
      const dashesAt = dice.integer(0, count + 1);
      const operands = Array.from({ length: count }, (_, i) => dice.pick(i < dashesAt ? WORDS : AFTER_DASHES));
      const rest = dashesAt > count ? [] : ['--', ...operands.slice(dashesAt)];
      const isJson = dice.chance(0.5);
      const groups = operands.slice(0, dashesAt).map((word): string[] => [word]);
      for (const flag of isJson ? [...flags, '--json'] : flags)
        groups.splice(dice.integer(0, groups.length), 0, flag.replace('?', dice.pick(VALUES)).split(' '));
      const words = [...groups.flat(), ...rest];

      const parsed = await parse(command, words);
      const line = `${command.name} ${words.join(' ')}`;
      expect(parsed, line).toMatchObject({ operands, isJson, argv: undefined });
      expect(Object.values(parsed.args), line).toEqual(operands.slice(0, Object.keys(command.args).length));
      expect(
        readTokens(words, command.flags).flatMap(({ flag, words }) => (flag === undefined ? words : [])),
        line,
      ).toEqual(operands);
    }
}
