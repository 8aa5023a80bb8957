import { it } from 'vitest';
import { LogUndelete } from '../../../src/commands/log/undelete.ts';
import { expectFlagsAnywhere } from '../../cli/flags/parse-words.ts';
import { seeds } from '../../support/scale.ts';

const COMMANDS = [{ command: LogUndelete, flags: ['-n ?', '--prefix=?', '-o ?', '--secrets=true'] }];

it.each(seeds(3, 100))('flags can be anywhere before --, and the operands keep their order: seed %i', async (seed) => {
  await expectFlagsAnywhere(seed, COMMANDS);
});
