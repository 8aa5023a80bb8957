// A log entry (an enablement) enables a command once all members implement it. `Migration` raises the version.

import { createNotUpgradedError, describeLaggingNodes, RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { isConfigurationCommitted } from '../../raft/core/extensions/configuration-log.ts';
import type { MachineHost, Upgrades } from '../../raft/machine-service.ts';
import { MACHINE_VERSION_LEVEL } from '../../raft/model/level.ts';
import type { VersionedCommands } from '../../raft/model/machine-versions.ts';
import { findCommands, getNewestVersion, hasCommands } from '../../raft/model/machine-versions.ts';
import type { WaitLimits } from '../../raft/waiting.ts';
import type { CommandSet, VersionChange } from './command-set.ts';
import { Migration } from './migration.ts';

export class DefinedUpgrades implements Upgrades {
  readonly #commandSet: CommandSet;
  readonly #host: MachineHost;
  readonly #migration: Migration;
  #isEnabling = false;
  #hasWarnedOfUpgrade = false;

  constructor(commandSet: CommandSet, host: MachineHost) {
    this.#commandSet = commandSet;
    this.#host = host;
    this.#migration = new Migration({
      ...host,
      commandSet,
      propose: (change) => this.#proposeChange(change),
      requireMembersHave: ({ version, names }) => {
        if (!hasCommands(commandSet.code, version, names)) throw createNotUpgradedError([host.name]);
        const { lacking } = host.findLaggingMembers((peer) => hasCommands(peer, version, names));
        if (lacking.length > 0) throw createNotUpgradedError(lacking);
      },
    });
  }

  get version(): number {
    return this.#commandSet.version;
  }

  get newestVersion(): number {
    return getNewestVersion(this.#commandSet.code);
  }

  get enabled(): VersionedCommands | undefined {
    const { enabled, version } = this.#commandSet;
    return enabled.size > 0 ? { version, names: [...enabled] } : undefined;
  }

  get next(): VersionedCommands | undefined {
    const version = this.newestVersion;
    if (this.#host.core.options.levelMax < MACHINE_VERSION_LEVEL || version <= this.version) return undefined;
    return { version, names: findCommands(this.#commandSet.code, version) ?? [] };
  }

  get holdsCommands(): boolean {
    return this.#migration.holdsCommands;
  }

  waitUntilReleased(limits: WaitLimits): Promise<void> {
    return this.#migration.waitUntilReleased(limits);
  }

  upgradeTo(target: VersionedCommands, signal: AbortSignal | undefined): Promise<void> {
    return this.#migration.run(target, signal);
  }

  supports(command: Uint8Array): boolean {
    return this.#commandSet.supports(command);
  }

  advance(after: 'hello' | 'batch' | 'second'): void {
    if (after !== 'hello') this.#migration.concludeIfPrepared();
    if (after !== 'batch') this.#enableCommands();
    if (after === 'second') this.#warnOfUnfinishedUpgrade();
  }

  /** Warns once if this node has a version of a defined machine that is not in effect. */
  #warnOfUnfinishedUpgrade(): void {
    const { core, logger, getLastApplied, getLastAppliedTerm } = this.#host;
    const [current, next] = [this.enabled, this.next];
    if (this.#hasWarnedOfUpgrade || current === undefined || next === undefined) return;
    // An entry that is yet to be applied may finish the upgrade, and only a leader can tell that there is none.
    const isCaughtUp = getLastAppliedTerm() === core.currentTerm && getLastApplied() >= core.observed.leaderCommit;
    if (core.leaderId === null || !isCaughtUp || this.#commandSet.prepared !== undefined) return;
    this.#hasWarnedOfUpgrade = true;
    logger.warn(
      `This node has version ${next.version} of its machine, but the cluster still runs version ${current.version}. Once all members, backups and log tools have the new code, call finishUpgrade(), or run: ${suggest('upgrade finish')}`,
    );
  }

  /**
   * On the leader, enables the commands that all members implement. If no command is enabled yet, it ignores members
   * that are down, because a new cluster must be able to start with a majority.
   */
  #enableCommands(): void {
    const { core, getLastApplied } = this.#host;
    const commandSet = this.#commandSet;
    if (commandSet.enabled.size === commandSet.names.length || this.#isEnabling) return;
    // Until a new leader has applied the entries of earlier terms, it does not know what is enabled.
    if (core.role !== 'leader' || getLastApplied() < core.termStartIndex || !isConfigurationCommitted(core)) return;
    // An enablement would cancel a prepared upgrade.
    if (this.holdsCommands) return;
    const version = this.#chooseVersion();
    const names = (findCommands(commandSet.code, version) ?? []).filter((name) => {
      if (commandSet.enabled.has(name)) return false;
      const { lacking, unresponsive } = this.#host.findLaggingMembers((peer) => hasCommands(peer, version, [name]));
      return lacking.length === 0 && (unresponsive.length === 0 || commandSet.enabled.size === 0);
    });
    if (names.length > 0) void this.#proposeEnablement({ version, names });
  }

  /** Returns the version in effect. A new cluster starts at the newest version that no running member lacks. */
  #chooseVersion(): number {
    const commandSet = this.#commandSet;
    if (commandSet.enabled.size > 0) return commandSet.version;
    let version = getNewestVersion(commandSet.code);
    while (this.#host.findLaggingMembers((peer) => getNewestVersion(peer) >= version).lacking.length > 0) version--;
    return version;
  }

  async #proposeEnablement(enabled: VersionedCommands): Promise<void> {
    this.#isEnabling = true;
    // A timer calls `advance` again if the proposal fails.
    await this.#proposeChange({ step: 'enable', ...enabled }).catch(() => {});
    this.#isEnabling = false;
  }

  #proposeChange(change: VersionChange): Promise<void> {
    return this.#host.proposeUpgrade(this.#commandSet.encodeChange(change));
  }

  async requireSupport(command: Uint8Array): Promise<void> {
    const commandSet = this.#commandSet;
    const name = commandSet.getName(command);
    const isEnabled = () => {
      commandSet.requireInEffect(command);
      return commandSet.supports(command);
    };
    const findLagging = () => this.#host.findLaggingMembers((peer) => hasCommands(peer, this.#chooseVersion(), [name]));
    this.#enableCommands();
    // If this node was just upgraded, it needs time to exchange hellos with its peers, including the leader.
    await this.#host.waitForMembers(() => isEnabled() || findLagging().lacking.length > 0);
    if (isEnabled()) return;
    const { lacking, unresponsive } = findLagging();
    const reason = describeLaggingNodes(lacking, unresponsive) || 'the leader must hear from every member';
    throw new RaftError('unsupported', `The command "${name}" is not enabled yet: ${reason}. Nothing was done.`);
  }
}
