// Likely mistakes in a valid definition. They are not errors, because earlier releases ran such definitions.

import { listMisspelledKeys } from '../../lib/text/misspelled-keys.ts';
import { describeMachine } from '../../raft/model/machine-name.ts';
import { getVersion, listVersions, type UntypedDefinition } from './definition.ts';

const KEYS = 'name version previous migrate state commands queries timers schemas samples querySamples'.split(' ');

const COMMAND_PARTS = [
  { part: 'schema', read: ({ schemas }: UntypedDefinition) => schemas ?? {}, noOp: 'a schema that accepts any input' },
  { part: 'timer', read: ({ timers }: UntypedDefinition) => timers ?? {}, noOp: '() => undefined' },
];

export function listDefinitionWarnings(newest: UntypedDefinition): string[] {
  const versions = listVersions(newest);
  const describe = (each: UntypedDefinition) => `Version ${getVersion(each)} of ${describeMachine(each.name)}`;
  const warnings = versions.flatMap((each) => listMisspelledKeys(each, KEYS, describe(each)));
  for (const command of Object.keys(newest.commands))
    for (const { part, read, noOp } of COMMAND_PARTS) {
      const last = versions.findLast((each) => Object.hasOwn(read(each), command));
      if (last === undefined || last === newest) continue;
      warnings.push(
        `${describe(newest)} keeps the command ${command}, but drops the ${part} that it has in version ${getVersion(last)}. Repeat ${part}s.${command}, or set it to ${noOp} to drop it on purpose.`,
      );
    }
  return warnings;
}
