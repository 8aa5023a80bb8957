import type { StateReport } from '../log-format.ts';

/** The state that a server loads when it starts, before it carries out the entries that follow. */
export interface SavedState {
  /** What was checked, by the path from the directory of the log. */
  readonly reports: ReadonlyMap<string, StateReport>;
  /** The whole one, by its path from the data directory; undefined if there is none. */
  readonly path: string | undefined;
  /** The last entry whose changes it has; undefined if there is no whole state. */
  readonly index: bigint | undefined;
  /** The server would try to load a state, and end because none can be loaded. */
  readonly isRefused: boolean;
  /** `ID at ADDRESS` for each server, separated by commas; undefined if that is not known. */
  readonly servers?: string | undefined;
}
