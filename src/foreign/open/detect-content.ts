// Load this module lazily, because it imports the readers of all foreign logs.

import { scanLog } from '../../logfmt/scan.ts';
import { hasSnapshotMagic } from '../../logfmt/snapshot.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import { hasEtcdRecords } from '../etcd/format/detect-records.ts';
import { FOREIGN_FORMATS } from './formats.ts';

/** Whether `start` begins a log, snapshot or database. If the header is lost, an intact entry or record counts. */
export async function isLogOrState(start: Uint8Array): Promise<boolean> {
  const read = (position: number, length: number) => start.subarray(position, position + length);
  const run = <T>(parser: ReadSteps<T>): T => {
    let step = parser.next();
    while (step.done !== true) step = parser.next(read(step.value.position, step.value.length));
    return step.value;
  };
  return (
    FOREIGN_FORMATS.some((format) => format.matchesFileHeader(start)) ||
    (await hasSnapshotMagic(async (position, length) => read(position, length))) ||
    run(scanLog({ fileBytes: start.length, segmentPosition: 'last' })).entries > 0 ||
    run(hasEtcdRecords(start.length))
  );
}
