import * as Flags from '@oclif/core/flags';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { integerFlag } from './flags.ts';

// Hidden flags that have no effect. They are accepted because older scripts may pass them.

/** Ignored by `raft command` and `raft kv`: every write is applied at most once. */
export const ignoredOnceFlag = { once: Flags.boolean({ hidden: true }) };

/** Ignored by `raft log repair`: printing the plan is the default. */
export const planFlag = { plan: Flags.boolean({ hidden: true, exclusive: ['apply'] }) };

/** Ignored by `raft log verify`: one thread is fast enough. */
export const threadsFlag = { threads: integerFlag({ hidden: true, min: 1, max: 4 }) };

/** Ignored by `raft log diff`: its results hold for any number of voters. */
export const votersFlag = { voters: integerFlag({ hidden: true, min: 1, max: MEMBERS_MAX }) };
