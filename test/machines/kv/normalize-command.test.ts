import { describe, expect, it } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { parseCommandInput } from '../../../src/machines/kv/normalize-command.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';

describe('a typed command', () => {
  it.each([
    'put a 1',
    'put a  two  blanks',
    'put it\'s "quoted" inside',
    'get a',
    '{"op":"put","key":"my key","value":"\\"v\\""}',
    'put text one\ntwo',
  ])('is sent as it is: %j', (text) => {
    const bytes = encodeUtf8(text);
    const typed = parseCommandInput(bytes);
    expect(typed).toEqual({ type: 'command', bytes });
    expect(typed.type === 'command' && typed.bytes).toBe(bytes);
  });

  it.each([
    ['\uFEFFput a 1', 'put a 1'],
    ['\uFEFF{"op":"get","key":"a"}', '{"op":"get","key":"a"}'],
    ['put\ta\t1', 'put a 1'],
    ['put\ta\tone\ttwo\t\t', 'put a one\ttwo'],
    ['  put  a 1', 'put a 1'],
    ['put\u00a0a\u00a01', 'put a 1'],
    ['get a \t', 'get a'],
    ['put a 1\r', 'put a 1'],
    ['put a one\ntwo\r\r', 'put a one\ntwo'],
    ['delete a ', 'delete a'],
  ])('is corrected: %j', (text, right) => {
    const typed = parseCommandInput(encodeUtf8(text));
    expect(typed.type === 'command' && decodeUtf8(typed.bytes)).toBe(right);
  });

  it.each([
    ['put "my key" v', 'quotes', 'Use JSON: {"op":"put","key":"my key","value":"v"}'],
    ['put "my key" "two words"', 'quotes', 'Use JSON: {"op":"put","key":"my key","value":"two words"}'],
    ["get 'my key'", 'quotes', 'Use JSON: {"op":"get","key":"my key"}'],
    ['put “my key” v', 'quotes', 'Use JSON: {"op":"put","key":"my key","value":"v"}'],
    ['put a 1\rput b 2\r', 'CR alone', 'CR LF'],
    ['set a 1', 'expected "put KEY VALUE"', undefined],
  ])('is refused with the cause: %j', (text, cause, fix) => {
    expect(parseCommandInput(encodeUtf8(text))).toEqual({
      type: 'problem',
      message: expect.stringContaining(cause),
      suggestions: fix === undefined ? [] : [expect.stringContaining(fix)],
    });
  });

  it.each([
    ['put a "hello world"', 'The quotes are part of the value.'],
    ['put a 1 ', 'The blanks at the end are part of the value.'],
    ['put a 1\0', 'The NUL at the end is part of the value.'],
    ['put a ', undefined],
    ['{"op":"put","key":"a","value":"1 "}', undefined],
  ])('keeps its value: %j', (text, note) => {
    expect(parseCommandInput(encodeUtf8(text))).toEqual({
      type: 'command',
      bytes: encodeUtf8(text),
      warning: note,
    });
  });
});

describe('before it enters the log, a command', () => {
  const machine = new KvMachine();

  it.each([
    'put a 1',
    'put a 1 ',
    `put ${'k'.repeat(200)} v`,
    'get a',
    '{"op":"put","key":"\\"a","value":"1"}',
    'set a 1',
    '',
    ' ',
    'p\0u\0t\0',
  ])('stays as it is: %j', (text) => {
    const bytes = encodeUtf8(text);
    expect(machine.correctCommand(bytes, true)).toBe(bytes);
  });

  it.each([
    ['put a 1\r', 'put a 1'],
    ['put\ta\t1', 'put a 1'],
    ['\uFEFFput a 1', 'put a 1'],
    ['delete a ', 'delete a'],
  ])('is corrected, and stays so at the next node: %j', (text, right) => {
    const bytes = machine.correctCommand(encodeUtf8(text), true);
    expect(decodeUtf8(bytes)).toBe(right);
    expect(machine.correctCommand(bytes, true)).toBe(bytes);
  });

  it.each(['put "my key" v', "put 'my key' v", 'put “my key” v', 'put a 1\rput b 2'])(
    'is refused if the store would misread it: %j',
    (text) => {
      expect(() => machine.correctCommand(encodeUtf8(text), true)).toThrow(
        expect.objectContaining({
          code: 'bad-request',
          message: expect.stringMatching(/^The command was not /),
        }),
      );
    },
  );

  it.each(['put "a" 1', 'get "a"', 'put a 1\r'])('stays what earlier releases took it for: %j', (text) => {
    const bytes = encodeUtf8(text);
    expect(machine.correctCommand(bytes, false)).toBe(bytes);
  });

  it('is not read differently once it is in the log', () => {
    machine.apply(logIndex(1), encodeUtf8('put "my key" v\r'));
    expect(machine.items.get('"my')?.value).toBe('key" v\r');
  });

  it('is also read so as a query', () => {
    expect(decodeUtf8(machine.query(encodeUtf8('get a\r')))).toContain('"found":false');
  });
});

it.each([
  ['put a 1\r\n\r\ndelete b\r\n', true],
  ['{"op":"get","key":"a"}\n{"op":"get","key":"b"}', true],
  ['put "a" 1\nput b 2', true],
  ['\nput a 1\n', false],
  ['put poem one\ngetting longer', false],
  ['{"op":"txn","changes":[\n{"op":"delete","key":"a"}]}', false],
])('%j has several commands: %s', (text, expected) => {
  const input = parseCommandInput(encodeUtf8(text));
  expect(input.type === 'problem' && input.message.includes('several commands')).toBe(expected);
});
