import { expect, it } from 'vitest';
import { concatBytes } from '../../src/lib/bytes.ts';
import { encodeFrame } from '../../src/logfmt/frame.ts';
import { scanLog } from '../../src/logfmt/scan.ts';
import { logIndex, term } from '../../src/raft/model/brands.ts';

it('reads a frame again that a read has missed while it saw the next one', () => {
  const frames = [1, 2, 3].map((index) =>
    encodeFrame({ term: term(1), index: logIndex(index), command: Uint8Array.of(7) }),
  );
  const file = concatBytes([...frames, new Uint8Array(100)]);
  const frameBytes = (file.length - 100) / frames.length;
  const scan = scanLog({ fileBytes: file.length, segmentPosition: 'last', mayBeGrowing: true });
  let step = scan.next();
  for (let seen = Uint8Array.from(file).fill(0, frameBytes, 2 * frameBytes); !step.done; seen = Uint8Array.from(file))
    step = scan.next(seen.subarray(step.value.position, step.value.position + step.value.length));
  expect(step.value).toMatchObject({ entries: 3, tornTail: undefined, problems: [{ kind: 'zero-tail' }] });
});
