import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { RowWriter } from '../../../src/cli/io/row-writer.ts';

/** Two streams into one list. Each write to the slow one takes a turn of the event loop. */
function openWriter(slow?: string) {
  const chunks: string[] = [];
  const open = (name: string) =>
    new Writable({
      async write(chunk, _encoding, done) {
        if (name === slow) await nextTurn();
        chunks.push(String(chunk));
        done();
      },
    });
  const streams = { stdout: open('stdout'), stderr: open('stderr') };
  return { writer: new RowWriter(streams), chunks, ...streams };
}

describe('a row writer', () => {
  it('writes rows together, without waiting for more', async () => {
    const { writer, chunks } = openWriter();
    for (const row of ['a', 'b']) void writer.write(row);
    await nextTurn();
    expect(chunks).toEqual(['ab']);
  });

  it('waits for a slow reader', async () => {
    const { writer, chunks } = openWriter('stdout');
    for (let i = 0; i < 1_000; i++) await writer.write('x'.repeat(1_000));
    expect(chunks.join('').length).toBeGreaterThan(950_000);
  });

  it.each(['stdout', 'stderr'])('keeps a note between its rows if %s is slow', async (slow) => {
    const { writer, chunks, stderr } = openWriter(slow);
    await writer.write('a');
    await writer.insertNote(() => stderr.write('!'));
    await writer.write('b');
    await writer.flush();
    expect(chunks.join('')).toBe('a!b');
  });

  it('has written its rows when an error is reported', async () => {
    const { writer, chunks } = openWriter('stdout');
    const print = async () => {
      await using rows = writer;
      await rows.write('a');
      throw new Error('unreadable');
    };
    await print().catch(() => chunks.push('error'));
    expect(chunks).toEqual(['a', 'error']);
  });
});
