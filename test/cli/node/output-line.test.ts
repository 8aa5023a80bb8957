import { expect, it } from 'vitest';
import { withLocalTime } from '../../../src/cli/node/output-line.ts';
import { formatLocalTime } from '../../../src/lib/sys/format-time.ts';

it('a line of output has the clock of raft top, unless it does not begin with a time', () => {
  const time = '2026-12-21T14:05:00.123Z';
  expect(withLocalTime(`${time} info it leads`)).toBe(`${formatLocalTime(Date.parse(time))}.123 info it leads`);
  for (const line of ['Error: no', `{"time":"${time}"}`, `since ${time} `]) expect(withLocalTime(line)).toBe(line);
});
