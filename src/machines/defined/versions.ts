// A definition and the chain of its `previous` ones. Their version numbers are consecutive.

import { suggest } from '../../lib/text/suggestion.ts';
import { describeMachine, WrongMachineError } from '../../raft/model/machine-name.ts';
import { getVersion, listVersions, type UntypedDefinition } from './definition.ts';

/** Returns the definition of a version that a log or snapshot needs. */
export function requireVersion(newest: UntypedDefinition, version: number): UntypedDefinition {
  const definitions = listVersions(newest);
  const found = definitions.find((definition) => getVersion(definition) === version);
  if (found !== undefined) return found;
  throw new WrongMachineError(
    `The data needs version ${version} of ${describeMachine(newest.name)}, but this code has only version ${definitions.map(getVersion).join(', ')}.`,
    [
      version > getVersion(newest)
        ? `Use code that has version ${version}. A finished upgrade cannot be rolled back.`
        : `Use a definition whose "previous" leads back to version ${version}. A node whose newer snapshot is damaged or missing can instead copy the leader's: ${suggest('node rejoin', [{ help: true }])}`,
    ],
  );
}
