import type { StateReport } from '../log-format.ts';

/** The state that a server loads on startup, before it replays the later entries. */
export interface SavedState {
  /** The reports of the states that were checked, by path relative to the log directory. */
  readonly reports: ReadonlyMap<string, StateReport>;
  /** The path of the intact state, relative to the data directory; undefined if there is none. */
  readonly path: string | undefined;
  /** The index of the last entry applied to the state; undefined if there is no intact state. */
  readonly index: bigint | undefined;
  /** Whether the server would try to load a state and exit because none is intact. */
  readonly preventsStart: boolean;
  /** `ID at ADDRESS` for each server, separated by commas; undefined if unknown. */
  readonly servers?: string | undefined;
}
