import { afterEach, expect, it, vi } from 'vitest';
import { describeTimeFlags, parseTime } from '../../../src/cli/flags/time-flag.ts';
import { formatZonedTime } from '../../../src/lib/sys/format-time.ts';

afterEach(() => vi.unstubAllEnvs());

it.each([
  ['2026-12-21T14:05:00Z', '2026-12-21T14:05:00.000Z'],
  ['2026-12-21T14:05:00.250+01:00', '2026-12-21T13:05:00.250Z'],
  ['2026-12-21T14:05:00', '2026-12-21T05:05:00.000Z'],
  ['2026-12-21 14:05', '2026-12-21T05:05:00.000Z'],
  ['2026-12-21', '2026-12-20T15:00:00.000Z'],
  ['14:05', '2026-12-22T05:05:00.000Z'],
  ['14:05 +01:00', '2026-12-22T13:05:00.000Z'],
  ['14:05:30', '2026-12-22T05:05:30.000Z'],
  ['90s', '2026-12-21T19:58:30.000Z'],
  ['15m', '2026-12-21T19:45:00.000Z'],
  ['2h', '2026-12-21T18:00:00.000Z'],
  ['3d', '2026-12-18T20:00:00.000Z'],
  // As logs and other programs write them.
  ['2026-12-21T14:08:00.123456Z', '2026-12-21T14:08:00.123Z'],
  ['2026-12-21T14:08:00.5+0100', '2026-12-21T13:08:00.500Z'],
  ['2026-12-21 14:08:00,123 +01:00', '2026-12-21T13:08:00.123Z'],
  ['2026-12-21 14:08:00.123456789 +0100 CET', '2026-12-21T13:08:00.123Z'],
  ['2026-12-21 14:08:00 UTC', '2026-12-21T14:08:00.000Z'],
  ['2026/12/21 14:08:00', '2026-12-21T05:08:00.000Z'],
  ['2026-12-21T14:08:00Z\r', '2026-12-21T14:08:00.000Z'],
  ['2026-12-21T24:00Z', '2026-12-22T00:00:00.000Z'],
  ['14:05:30.250', '2026-12-22T05:05:30.250Z'],
  ['1h30m', '2026-12-21T18:30:00.000Z'],
  ['1.5h ago', '2026-12-21T18:30:00.000Z'],
  ['now', '2026-12-21T20:00:00.000Z'],
  ['5 minutes ago', '2026-12-21T19:55:00.000Z'],
  ['2w', '2026-12-07T20:00:00.000Z'],
  ['1 day ago', '2026-12-20T20:00:00.000Z'],
  ['-1h', '2026-12-21T19:00:00.000Z'],
  ['PT5M', '2026-12-21T19:55:00.000Z'],
  ['2026-12-21T14:08:00+01', '2026-12-21T13:08:00.000Z'],
  ['2026-12-21 14:08:00 GMT', '2026-12-21T14:08:00.000Z'],
  ['Dec 21 08:00:12', '2026-12-20T23:00:12.000Z'],
  ['Dec  1 08:00:12', '2026-11-30T23:00:12.000Z'],
  ['Dec 22 23:00:00', '2026-12-22T14:00:00.000Z'],
  ['Dec 24 08:00:12', '2025-12-23T23:00:12.000Z'],
  ['Mon Dec 21 08:00:12 UTC 2026', '2026-12-21T08:00:12.000Z'],
  ['21/Dec/2026:08:00:12 +0000', '2026-12-21T08:00:12.000Z'],
  ['[21/Dec/2026:08:00:12 +0100]', '2026-12-21T07:00:12.000Z'],
  ['Mon, 21 Dec 2026 08:00:12 GMT', '2026-12-21T08:00:12.000Z'],
  ['1 Dec 2026', '2026-11-30T15:00:00.000Z'],
  ['1797840012', '2026-12-21T08:00:12.000Z'],
  ['1797840012.25', '2026-12-21T08:00:12.250Z'],
  ['1797840012345', '2026-12-21T08:00:12.345Z'],
  ['1797840012345678', '2026-12-21T08:00:12.345Z'],
  ['@1797840012', '2026-12-21T08:00:12.000Z'],
  ['8:00', '2026-12-21T23:00:00.000Z'],
  ['today 08:00', '2026-12-21T23:00:00.000Z'],
  ['today', '2026-12-21T15:00:00.000Z'],
  ['yesterday', '2026-12-20T15:00:00.000Z'],
  ['yesterday 14:05', '2026-12-21T05:05:00.000Z'],
])('in Tokyo at five in the morning of the 22nd, %s is %s', (text, time) => {
  vi.stubEnv('TZ', 'Asia/Tokyo');
  expect(parseTime(text, { nowMs: Date.parse('2026-12-21T20:00:00Z') }).toISOString()).toBe(time);
});

it('takes the whole second at the end of a range', () => {
  const end = (text: string) => parseTime(text, { isEnd: true }).toISOString();
  expect([end('2026-12-21T14:05:30Z'), end('2026-12-21T14:05:30.250Z'), end('2026-12-21T14:05Z')]).toEqual([
    '2026-12-21T14:05:30.999Z',
    '2026-12-21T14:05:30.250Z',
    '2026-12-21T14:05:00.000Z',
  ]);
});

it.each([
  '',
  '25:00',
  '2026-13-01',
  '2026-02-30',
  '2027-02-29T12:00Z',
  '30m1h',
  '14',
  '2mo',
  '+5m',
  '-5m ago',
  '5M',
  '1 month ago',
  'tomorrow',
  '8:00 pm',
  '20261221',
  '179784001234',
  '21/Dez/2026:08:00:12 +0000',
  '31 Feb 2026',
  '21.12.26',
  '99999999999999d',
  '2026-12-21T14:05Z later',
])('refuses "%s"', (text) => {
  expect(() => parseTime(text)).toThrow(`Expected a time, such as 2026-12-21T14:05 or 15m (ago), not "${text}".`);
});

it.each([
  ['10/11/2026', 'Use 2026-10-11 or 2026-11-10.'],
  ['10/11/2026 08:00', 'Use 2026-10-11 or 2026-11-10.'],
  ['12/21/2026', 'Use 2026-12-21.'],
  ['21.12.2026', 'Use 2026-12-21.'],
  ['14:05 CET', 'Use an offset, such as +01:00, or UTC.'],
  ['Mon Dec 21 08:00:12 CST 2026', 'Use an offset, such as +01:00, or UTC.'],
])('does not guess what "%s" means', (text, suggestion) => {
  expect(() => parseTime(text)).toThrow(
    expect.objectContaining({
      code: 'usage',
      message: expect.stringContaining(text),
      suggestions: [suggestion],
    }),
  );
});

it('refuses a local time that occurs twice, and says which times it can be', () => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(() => parseTime('2026-10-25 02:30')).toThrow(
    expect.objectContaining({
      code: 'usage',
      suggestions: ['Use 2026-10-25T00:30:00.000Z or 2026-10-25T01:30:00.000Z.'],
    }),
  );
  expect(parseTime('2026-10-25 02:30 +0100').toISOString()).toBe('2026-10-25T01:30:00.000Z');
  expect(parseTime('2026-10-25 03:30').toISOString()).toBe('2026-10-25T02:30:00.000Z');
});

it.for<[string, string, string]>([
  [':/usr/share/zoneinfo/Europe/Berlin', '2026-07-01 14:00:00', '+02:00'],
  ['/usr/share/zoneinfo/Australia/Sydney', '2026-01-01 14:00:00', '+11:00'],
  [':America/St_Johns', '2026-01-01 14:00:00', '-03:30'],
  // After the last change that the file lists.
  ['Europe/Berlin', '2050-07-01 14:00:00', '+02:00'],
  ['EST5EDT,M3.2.0,M11.1.0', '2026-03-08 01:59:59', '-05:00'],
  ['EST5EDT,M3.2.0,M11.1.0', '2026-03-08 03:00:00', '-04:00'],
  ['CET-1CEST,M3.5.0,M10.5.0/3', '2026-10-25 03:00:00', '+01:00'],
  ['AEST-10AEDT,M10.1.0,M4.1.0/3', '2026-01-01 14:00:00', '+11:00'],
  ['AAA3BBB1,J60,300', '2028-02-29 14:00:00', '-03:00'],
  ['AAA3BBB1,J60,300', '2028-10-26 14:00:00', '-01:00'],
  ['<+0330>-3:30', '2026-07-01 14:00:00', '+03:30'],
  ['UTC+3', '2026-07-01 14:00:00', '-03:00'],
  ['', '2026-07-01 14:00:00', 'UTC'],
])('with TZ=%s, reads and prints %s as %s', ([zone, local, offset], { skip }) => {
  skip(process.platform === 'win32' && zone.includes('/zoneinfo/'), 'Windows has no zone files');
  vi.stubEnv('TZ', zone);
  const timeMs = Date.parse(`${local} ${offset}`);
  expect(parseTime(local).getTime()).toBe(timeMs);
  expect(formatZonedTime(timeMs)).toBe(`${local} ${offset}`);
  expect(parseTime(formatZonedTime(timeMs)).getTime()).toBe(timeMs);
});

it.each([
  ['Europe/Berlin', '2026-03-29 02:30', 'does not exist'],
  ['EST5EDT,M3.2.0,M11.1.0', '2026-11-01 01:30', 'is ambiguous'],
  ['Australia/Lord_Howe', '2026-04-05 01:45', 'is ambiguous'],
  ['Europe/Berln', '2026-07-01 14:00', 'TZ=Europe/Berln is unknown'],
  ['CET-1CEST', '2026-07-01 14:00', 'is unknown'],
])('with TZ=%s, %s needs an offset', (zone, local, problem) => {
  vi.stubEnv('TZ', zone);
  expect(() => parseTime(local)).toThrow(problem);
  expect(parseTime(`${local} UTC`).getTime()).toBe(Date.parse(`${local} UTC`));
});

it('begins a day without a midnight at its first moment', () => {
  vi.stubEnv('TZ', 'America/Sao_Paulo');
  expect(formatZonedTime(parseTime('2018-11-04').getTime())).toBe('2018-11-04 01:00:00 -02:00');
});

it('tells how a time was understood, except in UTC', () => {
  const flags = { since: new Date('2026-07-01T12:00Z'), until: undefined, at: 7n };
  expect(describeTimeFlags(flags)).toBeUndefined();
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(describeTimeFlags(flags)).toBe('--since is 2026-07-01 14:00:00 +02:00.');
});
