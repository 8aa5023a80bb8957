// Validates the output of real commands against the JSON Schema in the manual.

import { Ajv } from 'ajv';
import { readDocument } from './markdown.ts';

const REPORT_SCHEMA = 'docs/reference/reports.schema.json';

/** The published schema allows more fields, for later releases. This copy does not, so that none goes undocumented. */
const schema = JSON.parse(readDocument(REPORT_SCHEMA), (_key, value) =>
  value?.type === 'object' && 'properties' in value ? { ...value, additionalProperties: false } : value,
);
const ajv = new Ajv({ allowUnionTypes: true });

const REPORTING_COMMANDS: readonly string[] = Object.keys(schema.properties);

/** Checks each line that a command has printed, other than errors. Ignores a command that the schema does not cover. */
export function listSchemaViolations(commandLine: string, stdout: string): readonly string[] {
  const command = REPORTING_COMMANDS.findLast((name) => `${commandLine} `.startsWith(`${name} `));
  if (command === undefined) return [];
  return stdout
    .trimEnd()
    .split('\n')
    .filter((line) => !line.startsWith('{"error":'))
    .flatMap((line) =>
      ajv.validate(schema, { [command]: JSON.parse(line) })
        ? []
        : `raft ${commandLine} does not match ${REPORT_SCHEMA}: ${JSON.stringify(ajv.errors)} in ${line}`,
    );
}
