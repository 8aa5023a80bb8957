import * as Flags from '@oclif/core/flags';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { wholeNumber } from './flags.ts';

// Flags of the first release (f11d6a8) that no longer have an effect. Scripts may still use them.

/** `raft command` and `raft kv`: every write is applied at most once. */
export const onceFlag = { once: Flags.boolean({ hidden: true }) };

/** `raft log repair`: this is the default. */
export const planFlag = { plan: Flags.boolean({ hidden: true, exclusive: ['apply'] }) };

/** `raft log verify`: one thread is fast enough. */
export const threadsFlag = { threads: wholeNumber({ hidden: true, min: 1, max: 4 }) };

/** `raft log diff`: its results are right for any number of voters. */
export const votersFlag = { voters: wholeNumber({ hidden: true, min: 1, max: MEMBERS_MAX }) };
