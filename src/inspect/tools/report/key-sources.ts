import { encodeUtf8, toBytes } from '../../../lib/bytes.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import { type BinaryKey, toBinaryKey } from '../../model/binary-key.ts';
import { qualifyKey } from '../../model/foreign-entry.ts';
import type { KeySource } from '../../model/history.ts';
import type { KeyState, KeyStateItem } from '../../model/key-state.ts';
import { listMetadata } from './key-diff.ts';

/** Reads the state once for each pass, so that it never holds the values of keys that are equal. */
export function createReplaySource(
  readState: (needsValue: (key: string) => boolean, firstPass?: KeySource['position']) => Promise<KeyState>,
): KeySource {
  const getKey = (item: KeyStateItem) => item.record?.key ?? toBinaryKey(encodeUtf8(qualifyKey(item)));
  const hashItem = (item: KeyStateItem) =>
    item.record?.hash() ?? 1 + crc32(toBytes(item.value)) + crc32(encodeUtf8(JSON.stringify(listMetadata(item))));
  const createLoader = (item: KeyStateItem) => async () => item.record?.toComparedItem() ?? item;
  const source: KeySource = {
    position: {},
    async hashKeys(visit) {
      const { index, revision, items } = await readState(() => false);
      source.position = revision === undefined ? { index } : { revision };
      for (const item of items) visit(getKey(item), hashItem(item));
    },
    async findKeys(isWanted) {
      // The text of a key that is not UTF-8 does not identify it.
      const needsValue = (key: string) => key.includes('\uFFFD') || isWanted(toBinaryKey(encodeUtf8(key)));
      const loaders = new Map<BinaryKey, () => Promise<KeyStateItem>>();
      for (const item of (await readState(needsValue, source.position)).items)
        if (isWanted(getKey(item))) loaders.set(getKey(item), createLoader(item));
      return loaders;
    },
  };
  return source;
}
