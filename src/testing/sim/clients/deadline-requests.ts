// The requests of a client that writes, renews and looks for keys with deadlines, as a store of sessions does.

import { encodeUtf8 } from '../../../lib/bytes.ts';
import { nextChance, nextInteger, type Prng, pickRandom } from '../../../lib/prng.ts';
import type { RequestCheck } from '../checks/request-check.ts';
import { WALL_START_MS } from '../node.ts';
import type { SimClientOptions } from './workload.ts';

const PREFIX = 'timed/';
const KEY_COUNT = 12;

export function createDeadlineRequests(
  clock: { nowMs(): number },
  requests: RequestCheck,
): Pick<SimClientOptions, 'command' | 'query'> {
  let valueCount = 0;
  const chooseKey = (prng: Prng) => `${PREFIX}${nextInteger(prng, 1, KEY_COUNT)}`;
  return {
    command: (prng) => {
      const put = { op: 'put', key: chooseKey(prng), value: `timed ${++valueCount}` };
      const ttlMs = nextInteger(prng, 1_000, pickRandom(prng, [1_200, 3_000, 10_000]));
      const expiresAtMs = WALL_START_MS + Math.floor(clock.nowMs()) + nextInteger(prng, -500, 3_000);
      const transaction = pickRandom(prng, [
        { changes: [put], ttlMs },
        { changes: [put, { ...put, key: `${put.key}/twin` }], ttlMs },
        { changes: [{ ...put, expiresAtMs }] },
        { changes: [{ ...put, keepTtl: true }], ttlMs },
        {
          changes: [
            { op: 'touch', key: put.key, ttlMs: nextInteger(prng, 1, ttlMs) },
            { ...put, key: 'seen' },
          ],
        },
        { conditions: [{ key: put.key, exists: true }], changes: [{ ...put, key: 'seen' }] },
      ]);
      const command = encodeUtf8(JSON.stringify({ op: 'txn', ...transaction }));
      requests.trackUnique(command, clock.nowMs());
      return command;
    },
    query: (prng) =>
      encodeUtf8(
        JSON.stringify(nextChance(prng, 0.5) ? { op: 'get', key: chooseKey(prng) } : { op: 'list', prefix: PREFIX }),
      ),
  };
}
