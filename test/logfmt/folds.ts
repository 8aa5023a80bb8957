import { BatchCrcChecker } from '../../src/logfmt/batch-crc.ts';

/** A fold; the machines that run the tests have what it needs. */
export function makeFold(): BatchCrcChecker {
  const fold = BatchCrcChecker.create();
  if (fold === undefined) throw new Error('There is no WebAssembly with vectors of 128 bits here.');
  return fold;
}
