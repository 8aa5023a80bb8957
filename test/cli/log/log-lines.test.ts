import { describe, expect, it } from 'vitest';
import { formatInspectRow } from '../../../src/cli/log/log-lines.ts';
import { inspectLog } from '../../../src/inspect/entry/output-rows.ts';
import { locateLog } from '../../../src/inspect/source/locate.ts';
import { fixturePath } from '../../logfmt/logs.ts';

/** The line of the damage in a log of the fixtures. */
async function damageLine(name: string): Promise<string | undefined> {
  let line: string | undefined;
  for await (const row of inspectLog(await locateLog(fixturePath(`damaged-log/${name}.log`)))) {
    if (row.type === 'damage') line = formatInspectRow(row);
  }
  return line;
}

describe('a line of damage', () => {
  it.each([
    ['bitflip-command', /^ +\d+ {2}!! checksum-mismatch: .* bytes, fatal\)$/],
    ['torn-tail', /^ +\d+ {2}!! torn-tail: .* bytes, not fatal\)$/],
  ])('cries out for what takes something away: %s', async (name, line) => {
    expect(await damageLine(name)).toMatch(line);
  });

  it('does not for the zeros that every crash leaves', async () => {
    expect(await damageLine('zero-tail')).toMatch(/^ +\d+ {2}zero-tail: 4096 zeros, reserved for more entries$/);
  });
});
