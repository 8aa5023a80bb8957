import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KEY_BYTES_MAX } from '../../../src/lib/limits.ts';
import { parseKvCommand } from '../../../src/machines/kv/kv-command.ts';
import { scaled } from '../../support/scale.ts';

const RUNS = scaled(4_000, 20_000);

/** The grammar of what a person types. Every version has to read it alike: replicas apply what others have read. */
const TYPED = /^(put|get|delete) (\S+)(?: (.*?))?(?:\r?\n)?$/s;

function byGrammar(text: string): object | undefined {
  const [, op, key = '', value] = TYPED.exec(text) ?? [];
  if (op === 'put') return value === undefined ? undefined : { op, key, value };
  return op !== undefined && value === undefined ? { op, key } : undefined;
}

const operation = fc.constantFrom('put ', 'get ', 'delete ', 'put', ' put ', '');
const word = fc.constantFrom('put', 'get', 'delete', 'k', 'key', 'ü', '\u2028', '\u00a0', 'v w');
const space = fc.constantFrom(' ', ' ', ' ', '  ', '\t', '\r', '\n', '\r\n', '\n\r', '\r\r\n', '');

describe('a typed command', () => {
  it('is read by the grammar, whatever blanks and line breaks it has', async () => {
    let read = 0;
    await fc.assert(
      fc.property(operation, fc.array(fc.tuple(word, space), { maxLength: 4 }), (op, parts) => {
        const text = op + parts.flat().join('');
        const parsed = parseKvCommand(encodeUtf8(text));
        const expected = byGrammar(text);
        if (expected !== undefined) read++;
        expect(parsed.ok ? parsed.command : undefined).toEqual(expected);
      }),
      { numRuns: RUNS },
    );
    expect(read).toBeGreaterThan(RUNS / 40);
  });

  it.each([
    ['put k v', { op: 'put', key: 'k', value: 'v' }],
    ['put k \r\n', { op: 'put', key: 'k', value: '' }],
    ['put k v\r\r\n', { op: 'put', key: 'k', value: 'v\r' }],
    ['put k v\n\n', { op: 'put', key: 'k', value: 'v\n' }],
    ['get k\r\n', { op: 'get', key: 'k' }],
  ])('%j is one', (text, command) => {
    expect(parseKvCommand(encodeUtf8(text))).toEqual({ ok: true, command });
  });

  it('has a key of bytes up to the limit, however many letters those are', () => {
    const isKey = (key: string) => parseKvCommand(encodeUtf8(`get ${key}`)).ok;
    for (const letter of ['a', 'ü', '€', '😀']) {
      const count = Math.floor(KEY_BYTES_MAX / encodeUtf8(letter).length);
      expect([isKey(letter.repeat(count)), isKey(letter.repeat(count + 1))]).toEqual([true, false]);
    }
  });
});

describe('a put in JSON', () => {
  /** As `JSON.parse` reads it. */
  function byJson(text: string): object | undefined {
    try {
      const fields = JSON.parse(text);
      const { op, key, value } = fields;
      const isPut = op === 'put' && typeof key === 'string' && key !== '' && typeof value === 'string';
      return isPut && Object.keys(fields).length === 3 ? { op, key, value } : undefined;
    } catch {
      return undefined;
    }
  }

  it('is read as JSON, also with a character too many, too few or escaped', async () => {
    const piece = fc.constantFrom('a', 'key', '"', '\\', '\\"', '\\u0041', '\u007f', '\n', 'ü', '}', ',', ' ', '"}');
    const text = fc.array(piece, { maxLength: 3 }).map((pieces) => pieces.join(''));
    let read = 0;
    await fc.assert(
      fc.property(text, text, fc.nat(50), fc.nat(1), piece, (key, value, at, cut, added) => {
        const whole = JSON.stringify({ op: 'put', key, value });
        const changed = whole.slice(0, at) + added + whole.slice(at + cut);
        const raw = `{"op":"put","key":"${key}","value":"${value}"}`;
        for (const json of [whole, changed, raw]) {
          const parsed = parseKvCommand(encodeUtf8(json));
          const expected = byJson(json);
          if (expected !== undefined) read++;
          expect(parsed.ok ? parsed.command : undefined).toEqual(expected);
        }
      }),
      { numRuns: RUNS },
    );
    expect(read).toBeGreaterThan(RUNS / 2);
  });
});
