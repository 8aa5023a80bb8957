import { describe, expect, it } from 'vitest';
import { formatInspectHeading, formatInspectRow } from '../../../src/cli/log/log-lines.ts';
import { formatEntrySummary } from '../../../src/inspect/log/entry/entry-summary.ts';
import { inspectLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { renderStateFileReport } from '../../support/piped.ts';

/** The line of the damage in a log of the fixtures. */
async function damageLine(name: string): Promise<string | undefined> {
  let line: string | undefined;
  for await (const row of inspectLog(await locateLog(fixturePath(`damaged-log/${name}.log`)))) {
    if (row.type === 'damage') line = formatInspectRow(row);
  }
  return line;
}

it('the table has a column for the caller only on request', () => {
  const place = { type: 'entry', segment: 'a.log', offset: 0, index: '1', term: '1', size: 9 } as const;
  const row = { ...place, kind: 'command', preview: 'put a 1' } as const;
  const format = (showsCallers?: boolean) =>
    [
      formatInspectHeading('index', showsCallers),
      ...[{ ...row, caller: 'ann\n' }, row].map((each) => formatInspectRow(each, 'index', showsCallers)),
    ].map((line) => line.slice(61));

  expect(format()).toEqual(['kind      command', 'command   put a 1', 'command   put a 1']);
  expect(format(true)).toEqual([
    'kind      caller            command',
    'command   ann.              put a 1',
    'command   -                 put a 1',
  ]);
});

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

it('reports the counts and the hash of a backup in words', () => {
  const metadata = { revision: 3, keys: 1, bytes: 99, hash: 'right' } as const;
  expect(renderStateFileReport({ file: 'a.db', ok: true, metadata, problems: [] })).toBe(
    'a.db: ok, revision 3, 1 key, 99 bytes, SHA-256 matches',
  );
});

it('calls a level a feature level', () => {
  expect(formatEntrySummary({ kind: 'level', level: 2, timeMs: 0 }, 80)).toBe('feature level 2');
});
