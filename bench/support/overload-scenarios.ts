/** The loads of `overload.ts`. */
export interface Scenario {
  readonly call: 'put' | 'http-put' | 'get' | 'list' | 'http-list' | 'query';
  readonly count: number;
  readonly valueBytes?: number;
  /** Default: 4. */
  readonly pacedInFlight?: number;
  /** Default: all calls. */
  readonly burstInFlight?: number;
  readonly viaFollower?: boolean;
  readonly stalledWatchers?: number;
  readonly raftOnly?: boolean;
}

/** Leaves room for the rest of a command of 1 MiB. */
const LARGE = 2 ** 20 - 256;

export const SCENARIOS = new Map<string, Scenario>([
  // Four small puts at a time would measure the disk's latency, which any burst beats.
  ['small-puts', { call: 'put', count: 20_000, pacedInFlight: 64 }],
  ['follower-puts', { call: 'put', count: 20_000, pacedInFlight: 64, viaFollower: true }],
  ['medium-puts', { call: 'put', count: 3_000, valueBytes: 64_000 }],
  ['large-puts', { call: 'put', count: 300, valueBytes: LARGE }],
  ['http-puts', { call: 'http-put', count: 300, valueBytes: 1_000_000, burstInFlight: 64, raftOnly: true }],
  ['large-gets', { call: 'get', count: 1_000, valueBytes: LARGE }],
  ['lists', { call: 'list', count: 2_000 }],
  ['follower-lists', { call: 'list', count: 2_000, viaFollower: true }],
  ['http-lists', { call: 'http-list', count: 2_000, burstInFlight: 64, raftOnly: true }],
  ['queries', { call: 'query', count: 300, raftOnly: true }],
  ['watchers', { call: 'put', count: 40, valueBytes: LARGE, burstInFlight: 4, stalledWatchers: 250 }],
]);
