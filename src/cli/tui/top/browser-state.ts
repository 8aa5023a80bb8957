// The state of the browser: the pages of `raft top` that read the store. It is a stack of levels, as in ncdu.

import type { Item } from '../../../client/client-types.ts';
import type { Usage } from '../../../client/kv-usage.ts';
import type { ListedLock } from '../../../raft/model/lock.ts';

export const BROWSER_SORTS = ['size', 'keys', 'name'] as const;

/** What a level shows. `name` is the key for `value`, and otherwise a prefix. A new object is a new request. */
export interface BrowserQuery {
  readonly type: 'keys' | 'value' | 'locks';
  readonly name: string;
}

export interface BrowserResult {
  readonly atMs: number;
  readonly usage?: Usage;
  readonly item?: Item | undefined;
  readonly locks?: readonly ListedLock[];
  readonly failure?: string;
}

export interface BrowserLevel {
  readonly query: BrowserQuery;
  readonly result?: BrowserResult | undefined;
  /** Until the user moves, the first row is selected, whichever that is while the count goes on. */
  readonly selectedId?: string | undefined;
  /** Where Enter was pressed, with the filter and the scroll position to return to. */
  readonly parent?: { readonly level: BrowserLevel; readonly filter: string; readonly top: number };
}
