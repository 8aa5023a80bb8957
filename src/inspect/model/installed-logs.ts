import type { RaftError } from '../../lib/errors.ts';

/** A search for the logs of the other systems' servers on this host. */
export interface InstalledLogSearch {
  readonly isJson: boolean;
  /** The error of the command if it finds nothing. */
  readonly failure: RaftError;
  /** Set if the command reads the data of this program only. */
  readonly program?: string | undefined;
  /** Returns the command line that names a data directory. */
  readonly formatCommand: (dataDirectory: string) => string;
  readonly note: (text: string) => void;
}
