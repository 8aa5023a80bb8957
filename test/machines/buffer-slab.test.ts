import { expect, it } from 'vitest';
import { decodeKeptBuffer } from '../../src/machines/buffer-slab.ts';

const decodeAll = (values: Buffer[]) => values.map((value) => decodeKeptBuffer(value.toString('base64')));

it('small values take little more memory than their bytes, whatever else is decoded', () => {
  const kept = Array.from({ length: 1000 }, () => {
    decodeAll([Buffer.from('x'.repeat(3000))]);
    return decodeKeptBuffer(Buffer.alloc(32).toString('base64'));
  });
  const blocks = new Set(kept.map(({ buffer }) => buffer));

  expect(blocks.size).toBeLessThanOrEqual(5);
  for (const { byteLength } of blocks) expect(byteLength).toBe(8192);
});

it('values of any size keep their bytes, and are aligned', () => {
  const sizes = [0, 1, 7, 8, 9, 4095, 4095, 1, 4096, 0, 8192, 8193, 3];
  const values = sizes.map((size, position) => Buffer.alloc(size, position + 1));
  const kept = decodeAll(values);

  expect(kept).toEqual(values);
  expect(kept.filter(({ byteOffset }) => byteOffset % 8 !== 0)).toEqual([]);
});

it('transferring a value leaves the others intact', () => {
  const values = [Buffer.from('a'), Buffer.from('b'), Buffer.from('c')];
  const kept = decodeAll(values);

  expect(() => structuredClone(kept[1], { transfer: [kept[1]?.buffer as ArrayBuffer] })).toThrow(
    expect.objectContaining({ name: 'DataCloneError' }),
  );
  expect(kept).toEqual(values);
});
