import { expect, it } from 'vitest';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { verifyLog } from '../../../../src/inspect/log/verify.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { collect, TempDir } from '../../../inspect/temp-dir.ts';
import { entriesOf } from '../../../raft/storage/workload.ts';
import { renderVerifyReport } from '../../../support/piped.ts';
import { expectFrame } from '../expect-frame.ts';
import { Inspected } from '../inspected.ts';

it.each(Object.entries({ CRC: 1, TERM: 11, INDEX: 12, SIZE: 21, COMMAND: 390 }))(
  'the viewer and verify point to a flipped bit in %s',
  async (field, frameOffset) => {
    await using dir = await TempDir.make();
    const offset = 400 + frameOffset;
    const log = encodeFrames(entriesOf({ from: 1, count: 2, term: 3, bytes: 376 }));
    const path = await dir.write(
      'node.log',
      log.map((byte, i) => (i === offset ? byte ^ 4 : byte)),
    );

    const text = (await collect(verifyLog(await locateLog(path)))).map(renderVerifyReport).join();
    expect(text).toContain('node.log: DAMAGED, SUSPECT TAIL');
    expect(text).toContain(`One flipped bit in ${field} would explain it: bit 2 at offset ${offset}.`);
    const screen = await Inspected.open(path, { columns: 80, rows: 24 });
    await screen.press('e');
    const { frame } = screen;
    screen.close();
    expectFrame(`flipped-${field.toLowerCase()}`, frame);
  },
);
