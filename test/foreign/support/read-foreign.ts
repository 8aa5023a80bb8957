import type { LogEntry } from '../../../src/inspect/model/foreign-entry.ts';
import type { ForeignFormat } from '../../../src/inspect/model/log-format.ts';
import type { Problem } from '../../../src/logfmt/damage.ts';

/** Reads a single file of another system's log from memory. */
export function readForeign(format: ForeignFormat, bytes: Uint8Array, name = 'log') {
  const entries: LogEntry[] = [];
  const problems: Problem[] = [];
  const reader = format.createReader({
    onEntry: (frame) => entries.push(frame),
    onProblem: (problem) => problems.push(problem),
  });
  const reading = reader.read({ name, fileBytes: bytes.length, isLast: true });
  let bytesRead = 0;
  let step = reading.next();
  while (!step.done) {
    const { position, length } = step.value;
    bytesRead += length;
    step = reading.next(bytes.subarray(position, position + length));
  }
  return { entries, problems, reader, bytesRead };
}
