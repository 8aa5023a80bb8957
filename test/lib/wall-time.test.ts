import fc from 'fast-check';
import { expect, it } from 'vitest';
import { isoTime } from '../../src/lib/wall-time.ts';

it('a time in ISO 8601 is that of a Date, also on leap days', () => {
  const days = ['1970-01-01', '2000-02-29', '2024-02-29', '2024-03-01', '2100-02-28', '2100-03-01'];
  expect(days.map((day) => isoTime(Date.parse(day)))).toEqual(days.map((day) => `${day}T00:00:00.000Z`));
  const last = Date.parse('9999-12-31T23:59:59.999Z');
  fc.assert(
    fc.property(fc.integer({ min: 0, max: last }), (timeMs) => {
      expect(isoTime(timeMs)).toBe(new Date(timeMs).toISOString());
    }),
  );
});
