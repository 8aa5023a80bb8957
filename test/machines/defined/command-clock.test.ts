import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { testMachine } from '../../../src/index.ts';
import { DAY_MS } from '../../../src/lib/time.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { decodeResponse, encodeCall } from '../../../src/machines/defined/protocol.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';

const define = (run: () => unknown) => ({ name: 'm', state: () => ({}), commands: { run } });

const applyAt = (timeMs: number, run: () => unknown) =>
  decodeResponse(new DefinedMachine(define(run)).apply(logIndex(1), encodeCall('m', 'run', undefined), 0, timeMs));

it("Date.now gives a command its entry's time, and the real one afterwards", () => {
  expect(applyAt(5_000, () => [Date.now(), new Date(7).constructor === Date])).toEqual([5_000, true]);
  expect(() => applyAt(5_000, () => expect.unreachable('refused'))).toThrow('refused');
  expect(Date.now()).toBeGreaterThan(5_000);
});

describe('Temporal.Now', () => {
  it.runIf('Temporal' in globalThis)('follows now in a command, and the real clock afterwards', () => {
    const read = () => {
      const { Now } = Temporal;
      const zone = '+02:00';
      const times = [Now.zonedDateTimeISO(zone), Now.plainDateTimeISO(zone), Now.plainDateISO(zone)];
      return [Now.instant(), ...times, Now.plainTimeISO(zone), Now.zonedDateTimeISO().timeZoneId].map(String);
    };
    expect(applyAt(DAY_MS - 1_000, read)).toEqual([
      '1970-01-01T23:59:59Z',
      '1970-01-02T01:59:59+02:00[+02:00]',
      '1970-01-02T01:59:59',
      '1970-01-02',
      '01:59:59',
      Temporal.Now.timeZoneId(),
    ]);
    expect(Temporal.Now.instant().epochMilliseconds).toBeGreaterThan(DAY_MS);
  });

  it.runIf('Temporal' in globalThis)('is refused by testMachine outside a command', async () => {
    const read = () => Temporal.Now.plainDateISO('UTC').year;
    const { commands, queries } = testMachine({ name: 'm', state: () => ({}), commands: { read }, queries: { read } });
    expect(await commands.read()).toBeGreaterThan(2_000);
    await expect(queries.read()).rejects.toThrow('calls Temporal.Now.plainDateISO()');
  });

  it('may be frozen', () => {
    vi.stubGlobal('Temporal', Object.freeze({ Now: {} }));
    onTestFinished(() => void vi.unstubAllGlobals());
    expect(applyAt(5, () => Date.now())).toBe(5);
    expect(Date.now()).toBeGreaterThan(5);
  });

  it('may be missing', async () => {
    vi.stubGlobal('Temporal', undefined);
    onTestFinished(() => void vi.unstubAllGlobals());
    expect(await Object(testMachine(define(() => 1))).commands.run()).toBe(1);
  });
});
