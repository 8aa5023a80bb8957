// Takes a defined machine to a higher version. The leader appends `prepare`, holds back commands, tries the migration,
// and logs the outcome: an enablement of the new version, or else of the old one. So a replay never decides again,
// perhaps with a corrected `migrate`, whether the upgrade happened. See docs/internals/decisions/0031-machine-versions.md.

import { RaftError, toRaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { getLastTerm, getTermAt } from '../../raft/core/log.ts';
import type { MachineHost } from '../../raft/machine-service.ts';
import { type LogIndex, logIndex, type Term } from '../../raft/model/brands.ts';
import type { VersionedCommands } from '../../raft/model/machine-versions.ts';
import { getNewestVersion } from '../../raft/model/machine-versions.ts';
import { pollUntil, type WaitLimits } from '../../raft/waiting.ts';
import type { CommandSet, VersionChange } from './command-set.ts';

/** A large state can take much longer to migrate than a request usually waits. */
const MIGRATION_WAIT_MS = 600_000;

const DURABLE_WAIT_MS = 1_000;

export interface MigrationDeps extends Omit<MachineHost, 'propose'> {
  readonly commandSet: CommandSet;
  /** Resolves when this node has applied the change. */
  propose(change: VersionChange): Promise<void>;
  /** Throws if a member, this node included, is known to lack `target`. */
  requireMembersHave(target: VersionedCommands): void;
}

export class Migration {
  readonly #deps: MigrationDeps;
  readonly #lastEntryAtStart: { readonly index: LogIndex; readonly term: Term };
  #isPreparing = false;
  #isConcluding = false;
  /** The last failure. A slow attempt can cost the leadership, so repeating it in each term might never end. */
  #failure: { readonly prepared: VersionedCommands; readonly error: RaftError } | undefined;

  constructor(deps: MigrationDeps) {
    this.#deps = deps;
    this.#lastEntryAtStart = { index: deps.core.log.lastIndex, term: getLastTerm(deps.core.log) };
  }

  /** Whether the leader should append no command. One that slips through is safe, but cancels the upgrade. */
  get holdsCommands(): boolean {
    const { core, getLastApplied, commandSet } = this.#deps;
    if (core.role !== 'leader') return false;
    // If the replay stops this node, the previous code must find no command that was meant for this one.
    if (this.#isPreparing || commandSet.prepared !== undefined || this.#deps.isReplaying()) return true;
    // The entries of earlier terms may end with a `prepare`.
    return getLastApplied() < core.termStartIndex && commandSet.version < getNewestVersion(commandSet.code);
  }

  /** Errors: those of `MachineHost.waitUntilApplied`, which all allow a retry. */
  async waitUntilReleased(limits: WaitLimits): Promise<void> {
    while (this.holdsCommands) await this.#waitForEntry(limits);
  }

  /** Resolves once `target` is in effect, even under a later leader. Errors: those of `RaftService.finishUpgrade`. */
  async run(target: VersionedCommands, signal: AbortSignal | undefined): Promise<void> {
    const { commandSet, createNotLeaderError } = this.#deps;
    const earlierFailure = this.#failure;
    if (!this.#isPreparing && commandSet.prepared === undefined) await this.#prepare(target);
    while (this.#isPreparing || commandSet.prepared !== undefined)
      await this.#waitForEntry({ timeoutMs: MIGRATION_WAIT_MS, signal }).catch((cause: unknown) => {
        throw new RaftError('outcome-unknown', 'The upgrade has begun, and may still finish.', {
          suggestions: [suggest('upgrade finish', [], 'is safe to repeat')],
          cause,
        });
      });
    if (commandSet.version >= target.version) return;
    if (this.#failure !== undefined && this.#failure !== earlierFailure) throw this.#failure.error;
    // The upgrade was cancelled, usually by another leader. This code makes the client try again.
    throw createNotLeaderError();
  }

  /** On the leader, logs the outcome of a prepared upgrade, whichever leader began it. */
  concludeIfPrepared(): void {
    const { core, getLastApplied, commandSet } = this.#deps;
    const { prepared } = commandSet;
    if (prepared === undefined || this.#isConcluding) return;
    if (core.role !== 'leader' || getLastApplied() < core.log.lastIndex) return;
    this.#isConcluding = true;
    // A timer calls this method again if no outcome gets logged.
    void this.#conclude(prepared)
      .catch(() => {})
      .then(() => {
        this.#isConcluding = false;
      });
  }

  async #conclude(prepared: VersionedCommands): Promise<void> {
    const { core, clock, commandSet, propose } = this.#deps;
    const { lastIndex } = core.log;
    // Once the log has grown, another leader may have concluded this upgrade, and prepared one for another state.
    const isCurrent = () => core.role === 'leader' && core.log.lastIndex === lastIndex;
    // If the trial kills this node, its restart must find the `prepare`.
    await pollUntil(clock, () => core.disk.durableIndex >= lastIndex, DURABLE_WAIT_MS);
    if (core.disk.durableIndex < lastIndex || !isCurrent()) return;
    const hasMigrated = await this.#tryMigration(prepared);
    if (!isCurrent()) return;
    const outcome = hasMigrated ? prepared : { version: commandSet.version, names: [...commandSet.enabled] };
    await propose({ step: 'enable', ...outcome });
  }

  async #prepare(target: VersionedCommands): Promise<void> {
    this.#isPreparing = true;
    try {
      await this.#deps.propose({ step: 'prepare', ...target });
    } finally {
      this.#isPreparing = false;
    }
  }

  async #tryMigration(prepared: VersionedCommands): Promise<boolean> {
    const { readInSteps, commandSet, logger, requireMembersHave } = this.#deps;
    if (prepared === this.#failure?.prepared) return false;
    // The trial of such an upgrade may have killed this node, or a restore was meant to undo it.
    if (this.#wasInLogAtStart(logIndex(commandSet.preparedIndex))) {
      logger.warn(
        `The upgrade to version ${prepared.version} is cancelled, because this node has restarted since it began. If migrate crashed the node, correct it or raise the heap limit before you finish the upgrade again.`,
      );
      return false;
    }
    try {
      requireMembersHave(prepared);
      logger.info(`migrating the state to version ${prepared.version}`);
      await readInSteps(commandSet.tryMigration(), () => true);
      // A member may have been rolled back or added in the meantime.
      requireMembersHave(prepared);
      return true;
    } catch (thrown) {
      const { code, message, cause } = toRaftError(thrown);
      if (code === 'stopping') throw thrown;
      const consequence = `The cluster stays at version ${commandSet.version}, and its state is unchanged.`;
      this.#failure = { prepared, error: new RaftError(code, message, { suggestions: [consequence], cause }) };
      logger.warn(`${message}\n${consequence}`);
      return false;
    }
  }

  /** A truncation frees indexes for new entries, so the index alone does not tell. */
  #wasInLogAtStart(index: LogIndex): boolean {
    const last = this.#lastEntryAtStart;
    return index <= last.index && (getTermAt(this.#deps.core.log, index) ?? 0) <= last.term;
  }

  #waitForEntry(limits: WaitLimits): Promise<void> {
    const { waitUntilApplied, getLastApplied } = this.#deps;
    return waitUntilApplied(logIndex(getLastApplied() + 1), limits);
  }
}
