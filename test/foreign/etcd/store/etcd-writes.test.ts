import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';

const FIXTURES = join(import.meta.dirname, '../../fixtures/etcd');

it.each(['kubernetes', 'mixed', 'member-1', 'overwritten/m3'])(
  'the changes in %s are those that the whole entries have',
  async (name) => {
    const source = createLogSource(await locateAnyLog(join(FIXTURES, name)));
    const writesOf = await source.createWritesExtractor();
    const [counted, whole]: unknown[][] = [[], []];
    for await (const { item } of source.read()) {
      if (item.type !== 'entry') continue;
      const { kind, changes } = writesOf(item.frame);
      const payload = item.frame.foreign?.payload;
      counted?.push([kind, ...changes.map(({ op, key, group }) => [op, key, group])]);
      whole?.push([payload?.shownKind, ...(payload?.changes ?? []).map(({ op, key, group }) => [op, key, group])]);
    }
    expect(counted?.length).toBeGreaterThan(0);
    expect(counted).toEqual(whole);
  },
);
