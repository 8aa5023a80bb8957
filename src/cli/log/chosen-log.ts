import type { SelectionRequest } from '../../inspect/log/entry/selection.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import type { RaftError } from '../../lib/errors.ts';
import type { CommandName, SuggestedArgs } from '../../lib/text/suggestion.ts';
import type { ServerFlags } from '../cluster/cluster-flags.ts';
import type { ResolvedLog } from './find-log.ts';
import type { LiveLog } from './live-log.ts';
import type { WalDirFlag } from './wal-dir-flag.ts';

export interface SourceFlags extends WalDirFlag, ServerFlags {
  readonly backup?: readonly string[] | undefined;
}

/** What a command needs from its log, so that no more than that is staged. */
export interface LogUse {
  /** The command and its arguments before LOG, for suggestions. */
  readonly command: CommandName;
  readonly args?: SuggestedArgs;
  readonly codeIfMissing?: 'no-such-file';
  /** A replay needs a snapshot. It yields one `state` or the whole `history`; the inspector starts one `on-demand`. */
  readonly replay: 'none' | 'on-demand' | 'state' | 'history';
  /** Whether the output says what a configuration changes, which depends on the one before it. */
  readonly describesMembers?: boolean;
  readonly flags: SourceFlags &
    SelectionRequest & {
      readonly json?: boolean | undefined;
      readonly follow?: boolean;
      readonly machine?: string | undefined;
      readonly at?: bigint | Date | undefined;
    };
}

/** The log that a command is about to read. */
export interface ChosenLog {
  /** What messages call the log. Without `stage`, it is a path or the name of a local node. */
  readonly name: string;
  /** The arguments that select this log in a suggested command. */
  readonly args: SuggestedArgs;
  /** Set if the readers need a temporary copy of the log. */
  readonly stage?: () => Promise<OpenedLog>;
}

export interface OpenedLog extends ResolvedLog {
  /** Set if the log is a copy from a running node. */
  readonly live?: LiveLog | undefined;
  /** Set if the copy ends before the node's commit index. */
  readonly nodeCommitIndex?: bigint | undefined;
  /** Replaces the log's name in the viewer, which hides the notes on standard error. */
  readonly title?: string | undefined;
  /** The parts of a backup before `location`, oldest first. A gap follows each, so each needs its own replay. */
  readonly earlierRanges?: readonly LogLocation[];
  /** The index for the time in `--at`, if only the entries around it were staged. */
  readonly indexAtTime?: bigint | undefined;
  /** Why results from this copy are unconfirmed, as sentences. */
  readonly doubts?: readonly string[];
  /** Set if damage kept a part of the history from being staged. */
  readonly damage?: RaftError | undefined;
}
