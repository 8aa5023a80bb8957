import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { parseKvCommand } from '../../../src/machines/kv/kv-command.ts';
import { findOperation, getOperation, OPERATIONS } from '../../../src/machines/kv/operations.ts';
import type { RequestSchema, Variant } from '../../../src/machines/kv/request-schemas.ts';

/** Texts are digits, so that every letter of a summary is the operation's own. */
function generateValue(schema: RequestSchema): fc.Arbitrary<unknown> {
  const nulls = schema.nullable ? [null] : [];
  switch (schema.type) {
    case 'boolean':
      return fc.boolean();
    case 'integer':
      return fc.constantFrom(schema.minimum, schema.maximum, ...nulls);
    case 'string':
      return fc.constantFrom(...(schema.enum ?? ['1', '2', '3']), ...nulls);
    case 'array':
      return fc.array(generateValue(schema.items), { maxLength: 2 });
    case 'object':
      return fc.oneof(...schema.oneOf.map(generateRequest));
  }
}

function generateRequest({ properties, required }: Variant): fc.Arbitrary<unknown> {
  const fields = Object.entries(properties).map(([name, schema]) => [name, generateValue(schema)] as const);
  return fc.record(Object.fromEntries(fields), { requiredKeys: required });
}

const schemas = Object.keys(OPERATIONS).flatMap((op) => {
  const schema = findOperation(op)?.schema;
  return schema ? [[op, schema] as const] : [];
});

it.each(schemas)('%s declares each word of its summaries, or a search would miss it', async (_, schema) => {
  const commands = (await fc.sample(generateRequest(schema), { seed: 1, numRuns: 300 }))
    .map((request) => parseKvCommand(encodeUtf8(JSON.stringify(request))))
    .flatMap((parsed) => (parsed.ok ? parsed.command : []));

  expect(commands.length).toBeGreaterThan(100);
  for (const command of commands) {
    const operations = [command, ...(command.op === 'txn' ? command.changes : [])].map(getOperation);
    const declared = JSON.stringify(command).match(/(?<="op":")\w+/g) + operations.map(({ words }) => words).join(' ');
    const summary = getOperation(command).describe(command, String);
    expect(summary.match(/[a-z]{2,}/gi)?.filter((word) => !declared.includes(word))).toEqual([]);
  }
});
