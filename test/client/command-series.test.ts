import { describe, expect, it } from 'vitest';
import { groupIntoSeries } from '../../src/client/command-series.ts';
import { classifySeriesResult } from '../../src/client/transport/response-outcome.ts';
import { decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import type { RaftErrorCode } from '../../src/lib/errors.ts';
import { SESSION_COMMANDS_MAX } from '../../src/lib/limits.ts';

describe('a series of commands', () => {
  it.each([2, SESSION_COMMANDS_MAX])('sends the %i before an invalid one, and then throws', async (count) => {
    const batches = groupIntoSeries([...Array.from({ length: count }, () => 'a'), '', 'b']);
    expect(await batches.next()).toMatchObject({ value: { count } });
    // An error that nobody waits for would end the process in this time.
    await new Promise((resolve) => setImmediate(resolve));
    await expect(batches.next()).rejects.toMatchObject({ code: 'bad-request' });
  });

  it('can be given up while it waits for more', async () => {
    async function* endless() {
      yield 'a';
      await new Promise(() => {});
    }
    for await (const { body } of groupIntoSeries(endless())) {
      expect(decodeUtf8(body)).toBe('a\n');
      break;
    }
  });

  const answer = (results: number, code: RaftErrorCode) => {
    const lines = [
      ...Array.from({ length: results }, (_, i) => ({ index: i + 2, term: 1, response: 'ok' })),
      { error: { code, message: 'It failed.', suggestions: [] } },
    ];
    const body = encodeUtf8(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
    return classifySeriesResult('http://a', { type: 'answered', status: 200, headers: {}, body }, 3).type;
  };

  it('is certainly not applied only if none of its commands was', () => {
    expect(answer(0, 'no-leader')).toBe('again');
    expect(answer(2, 'no-leader')).toBe('doubtful');
  });

  it('is not sent again in another session once a part of it was applied', () => {
    expect(answer(0, 'session-expired')).toBe('expired');
    expect(answer(2, 'session-expired')).toBe('done');
  });
});
