import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import type { LogSource } from '../../../../src/inspect/log/log-source.ts';
import { type KeyChangeContext, KeyHistoryLoader } from '../../../../src/inspect/tools/history/key-history-loader.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { encodePayload } from '../../../../src/raft/model/entry.ts';
import { type Content, entriesOf } from '../../entries.ts';
import { segmentName, TempDir } from '../../temp-dir.ts';

/** Tells the stories of a log, and how often it was read for them. */
class Teller {
  readonly #stories: KeyHistoryLoader;
  #hasNews: () => void = () => {};
  readCount = 0;

  constructor(source: LogSource, sideBytesMax?: number) {
    const replay: LogSource['replay'] = (...asked) => {
      this.readCount++;
      return source.replay(...asked);
    };
    const onNews = () => this.#hasNews();
    this.#stories = new KeyHistoryLoader({ replay }, { areSecretsMasked: true, sideBytesMax, onUpdate: onNews });
  }

  async tell(key: string, index: bigint): Promise<Omit<KeyChangeContext, 'isReading'> | string> {
    for (;;) {
      const answer = this.#stories.query({ key, index });
      if (answer.type === 'unavailable') return answer.reason;
      if (answer.type === 'changes' && !answer.isReading) return answer;
      await new Promise<void>((resolve) => {
        this.#hasNews = resolve;
      });
    }
  }
}

async function tellerOf(
  dir: TempDir,
  commands: readonly string[],
  { damagedAt, sideBytesMax }: { readonly damagedAt?: number; readonly sideBytesMax?: number } = {},
): Promise<Teller> {
  const entries = entriesOf(commands.map((command) => [1, command]));
  const bytes = encodeFrames(entries);
  if (damagedAt !== undefined) {
    const at = encodeFrames(entries.slice(0, damagedAt - 1)).length + 30;
    bytes[at] = (bytes[at] ?? 0) ^ 1;
  }
  return new Teller(createLogSource(await locateLog(await dir.write('node.log', bytes))), sideBytesMax);
}

describe('the story of a key', () => {
  it('is read once for all entries and keys', async () => {
    await using dir = await TempDir.make();
    const commands = Array.from({ length: 60 }, (_, i) => (i % 3 === 0 ? `put k ${i}` : `put other${i} x`));
    const teller = await tellerOf(dir, commands);

    expect(await teller.tell('k', 31n)).toMatchObject({
      previous: { index: '28' },
      change: { index: '31', before: '27', after: '30' },
      next: { index: '34' },
    });
    expect(await teller.tell('k', 4n)).toMatchObject({ previous: { index: '1' }, next: { index: '7' } });
    expect(await teller.tell('k', 58n)).toMatchObject({ previous: { index: '55' }, next: undefined });
    expect(await teller.tell('other1', 2n)).toMatchObject({
      change: { index: '2', before: null, after: 'x' },
    });
    expect(teller.readCount).toBe(1);
  });

  it('needs memory only for the changes close to the entry', async () => {
    await using dir = await TempDir.make();
    const long = 'x'.repeat(1_000);
    const commands = Array.from({ length: 400 }, (_, i) => `put ${i % 100 === 7 ? 'rare' : 'k'} ${i}${long}`);
    const teller = await tellerOf(dir, commands, { sideBytesMax: 50_000 });

    expect(await teller.tell('k', 200n)).toMatchObject({
      previous: { index: '199' },
      next: { index: '201' },
    });
    expect(await teller.tell('k', 204n)).toMatchObject({
      previous: { index: '203' },
      next: { index: '205' },
    });
    // Its neighbours are far away.
    expect(await teller.tell('rare', 208n)).toMatchObject({
      previous: { index: '108' },
      next: { index: '308' },
    });
    expect(teller.readCount).toBe(1);
    expect(await teller.tell('k', 2n)).toMatchObject({ previous: { index: '1' }, next: { index: '3' } });
    expect(await teller.tell('k', 400n)).toMatchObject({ previous: { index: '399' }, next: undefined });
    expect(teller.readCount).toBe(3);
  });

  it('ends at damage, and is unknown behind it', async () => {
    await using dir = await TempDir.make();
    const commands = Array.from({ length: 9 }, (_, i) => `put k ${i}`);
    const teller = await tellerOf(dir, commands, { damagedAt: 6 });

    expect(await teller.tell('k', 5n)).toMatchObject({ previous: { index: '4' }, next: undefined });
    expect(await teller.tell('k', 8n)).toMatch(/earlier part of the log is damaged/);
    expect(await teller.tell('k', 2n)).toMatchObject({ previous: { index: '1' }, next: { index: '3' } });
  });
});

const encodeLog = (contents: readonly Content[], first = 1) =>
  encodeFrames(
    entriesOf(
      contents.map((each) => [1, each]),
      first,
    ),
  );
const encodeLevel = (level: number) => encodePayload({ kind: 'level', level, timeMs: 1 });

it('continues with appended entries and segments, unless only one segment was opened', async () => {
  await using dir = await TempDir.make();
  const path = await dir.write(segmentName(1), encodeLog(['put k a']));
  const teller = new Teller(createLogSource(await locateLog(dir.path)));
  await teller.tell('k', 1n);
  await dir.write(segmentName(1), encodeLog(['put k a', 'put k b', 'put k c']).subarray(0, -2));
  expect(await teller.tell('k', 2n)).toMatchObject({ change: { before: 'a' }, next: undefined });
  await dir.write(segmentName(1), encodeLog(['put k a', 'put k b', 'put k c']));
  await dir.write(segmentName(4), encodeLog(['put k d'], 4));
  expect(await teller.tell('k', 4n)).toMatchObject({ change: { before: 'c', after: 'd' } });
  expect(teller.readCount).toBe(1);
  expect(await new Teller(createLogSource(await locateLog(path))).tell('k', 3n)).toMatchObject({ next: undefined });
});

it('reaches an entry that arrives and is selected during the replay', async () => {
  await using dir = await TempDir.make();
  const source = createLogSource(await locateLog(await dir.write('node.log', encodeLog(['put k a']))));
  const replay: LogSource['replay'] = async (request) => {
    const opened = await source.replay(request);
    async function* appendAtEnd() {
      yield* opened.batches;
      await dir.write('node.log', encodeLog(['put k a', 'put k b']));
    }
    return { ...opened, batches: appendAtEnd() };
  };
  const loader = new KeyHistoryLoader({ replay }, { areSecretsMasked: true, onUpdate() {} });
  onTestFinished(() => loader.close());
  loader.query({ key: 'k', index: 1n });
  await expect
    .poll(() => loader.query({ key: 'k', index: 2n }), { timeout: 10_000 })
    .toMatchObject({ change: { before: 'a', after: 'b' } });
});

it('starts again if a new leader replaces entries that only the replay has seen', async () => {
  await using dir = await TempDir.make();
  const teller = await tellerOf(dir, ['put k a', 'put k b', 'put k c']);
  await teller.tell('k', 1n);
  await dir.write(
    'node.log',
    encodeFrames(
      entriesOf([
        [1, 'put k a'],
        [2, 'put k x'],
        [2, 'put k y'],
      ]),
    ),
  );
  expect(await teller.tell('k', 3n)).toMatchObject({ change: { before: 'x', after: 'y' } });
});

it('does not replay again for each entry after an unknown level', async () => {
  await using dir = await TempDir.make();
  const path = await dir.write('node.log', encodeLog([encodeLevel(99), 'put k a', 'put k b']));
  const teller = new Teller(createLogSource(await locateLog(path)));
  for (const index of [2n, 3n]) expect(await teller.tell('k', index)).toMatch(/unknown.*level 99/);
  expect(teller.readCount).toBe(1);
});

it('parses a transaction no more often if it has more keys', async () => {
  await using dir = await TempDir.make();
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  const countParses = async (length: number) => {
    const changes = Array.from({ length }, (_, i) => ({ op: 'put', key: `k${i}`, value: 'v' }));
    const text = JSON.stringify({ op: 'txn', changes });
    const path = await dir.write('node.log', encodeLog([encodeLevel(2), { session: 1, sequence: 1, text }]));
    const teller = new Teller(createLogSource(await locateLog(path)));
    expect(await teller.tell('k0', 2n)).toMatchObject({ change: { op: 'txn', after: 'v' } });
    return parse.mock.calls.filter(([parsed]) => parsed === text).length;
  };
  expect(await countParses(50)).toBe(await countParses(1));
});
