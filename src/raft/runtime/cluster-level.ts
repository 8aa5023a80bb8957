// The cluster's feature level is the version of the rules by which all nodes apply entries. A log entry raises it.
// Similarly, a log entry (an enablement) enables a command of a defined machine once all members implement it.

import { createNotUpgradedError, describeLaggingNodes, RaftError } from '../../lib/errors.ts';
import { isConfigurationCommitted } from '../core/configuration-log.ts';
import type { CoreState } from '../core/state.ts';
import type { SessionMachine } from '../machine/session-machine.ts';
import type { LogIndex, NodeId } from '../model/brands.ts';
import { getQuorumSize, listAllMembers } from '../model/configuration.ts';
import { encodePayload, type WritablePayload } from '../model/entry.ts';
import { deriveTimeouts } from '../model/timing.ts';
import type { Clock, Hello } from '../ports.ts';
import type { RequestOptions, UpgradeResult } from '../service.ts';
import type { Applier } from './applier.ts';
import type { CoreDriver } from './core-driver.ts';
import type { PendingRequests } from './pending-requests.ts';
import { createRejectionError, getLeaderHint } from './rejection-errors.ts';
import { pollUntil, toWaitLimits, type WaitLimits } from './waiting.ts';

/** How long a command that needs a higher feature level waits for a new cluster to raise its level. */
const NEW_CLUSTER_WAIT_MS = 1_000;

/** Members send a `Hello` (handshake header) every second. One that is silent for this long counts as stopped. */
const HELLO_TIMEOUT_MS = 3_000;

/** A leader whose term starts at this log index is the first leader of its cluster. */
const FIRST_TERM_START_INDEX = 1;

export interface ClusterLevelDeps extends Pick<Hello, 'bootstrapLevel'> {
  readonly core: CoreState;
  readonly driver: Pick<CoreDriver, 'propose'>;
  readonly pending: Pick<PendingRequests, 'trackCommand'>;
  readonly applier: Pick<Applier, 'level' | 'lastApplied' | 'waitUntilApplied'>;
  readonly machine: Pick<SessionMachine, 'neededLevel' | 'commandSet'>;
  readonly clock: Clock;
  /** The display name of this node. */
  readonly name: string;
  /** Returns an index that covers everything committed before the call. */
  readIndex(options: RequestOptions): Promise<LogIndex>;
}

/** A member's highest supported level, commands and display name, and when it last reported them. */
interface PeerVersion extends Pick<Hello, 'bootstrapLevel'> {
  readonly levelMax: number;
  readonly commands: readonly string[] | undefined;
  readonly name: string | undefined;
  readonly lastHelloAtMs: number;
}

/**
 * Tracks and raises the cluster's feature level (see `LEVEL_MAX`). The leader raises it only if every member,
 * including learners, is running and supports the higher level. A new cluster raises it automatically; an upgraded
 * cluster does so on request, and until then the upgrade can be rolled back.
 */
export class ClusterLevel {
  readonly #deps: ClusterLevelDeps;
  readonly #peerVersions = new Map<NodeId, PeerVersion>();
  /** Whether a member has reported an older version, which means that this is an upgrade and not a new cluster. */
  #hasSeenOlderVersion = false;
  #isRaising = false;
  #isEnabling = false;

  constructor(deps: ClusterLevelDeps) {
    this.#deps = deps;
  }

  /** The cluster's feature level, according to the entries that this node has applied. */
  get current(): number {
    return this.#deps.applier.level;
  }

  /** The commands of a defined machine that the log has enabled. Every member must implement them. */
  get enabledCommands(): readonly string[] {
    return [...(this.#deps.machine.commandSet?.enabled ?? [])];
  }

  get #levelMax(): number {
    return this.#deps.core.options.levelMax;
  }

  /** The limits for a proposal that no client waits for. */
  get #backgroundLimits(): WaitLimits {
    return { timeoutMs: deriveTimeouts(this.#deps.core.options).diskMs, signal: undefined };
  }

  /** Records the highest level that a member supports. Version 0.1.0 reports none, which means level 0. */
  onHello({ id, levelMax = 0, bootstrapLevel, name, commands }: Hello): void {
    this.#peerVersions.set(id, { levelMax, bootstrapLevel, name, commands, lastHelloAtMs: this.#deps.clock.nowMs() });
    if (levelMax < this.#levelMax) this.#hasSeenOlderVersion = true;
    void this.raiseIfNewCluster();
    this.enableCommands();
  }

  /** Whether the applied log allows `command`: by the feature level or, for a defined machine, by an enablement. */
  supportsCommand(command: Uint8Array): boolean {
    const { machine } = this.#deps;
    const { commandSet } = machine;
    if (commandSet === undefined) return machine.neededLevel(command) <= this.current;
    return commandSet.enabled.size === commandSet.names.length || commandSet.enabled.has(commandSet.getName(command));
  }

  /** Waits briefly for `supportsCommand` to become true. Throws `unsupported`, with upgrade advice, if it does not. */
  async requireSupport(command: Uint8Array, options: RequestOptions): Promise<void> {
    const { core, applier, machine, readIndex } = this.#deps;
    const level = machine.neededLevel(command);
    // A node that has just started may not have applied the entry that raised the level.
    await applier.waitUntilApplied(await readIndex(options), toWaitLimits(options, core.options));
    if (machine.commandSet !== undefined) return await this.#requireEnabled(machine.commandSet.getName(command));
    // In a new cluster, the leader is about to raise the level.
    await this.#pollUntilApplied(
      () => this.current >= level || this.#findUpgradeBlocker(level) !== undefined,
      NEW_CLUSTER_WAIT_MS,
    );
    if (this.current >= level) return;
    throw (
      this.#findUpgradeBlocker(level) ??
      new RaftError('unsupported', 'This needs a feature that is not enabled in this cluster yet. Nothing was done.', {
        suggestions: ['raft upgrade finish   # turns on new features; cannot be undone'],
      })
    );
  }

  /**
   * Raises the feature level to the highest that this version supports. Errors: `not-leader`; `unsupported` if a
   * member is not running, or runs an older version than another member.
   */
  async finishUpgrade(limits: WaitLimits): Promise<UpgradeResult> {
    const { core, clock, name } = this.#deps;
    const level = this.#levelMax;
    if (core.role !== 'leader') throw createRejectionError('not-leader', getLeaderHint(core));
    // A peer runs a newer version, so this node is the one that still needs the upgrade.
    if ([...this.#peerVersions.values()].some(({ levelMax }) => levelMax > level)) throw createNotUpgradedError([name]);
    if (this.current >= level) return { level: this.current, isRaised: false };
    // A member may have just been stopped or replaced, so wait for a fresh `Hello` from each.
    const startedAtMs = clock.nowMs();
    const canRaise = () => !this.#isRaising && this.#findUpgradeBlocker(level, startedAtMs) === undefined;
    await pollUntil(clock, () => this.current >= level || canRaise(), HELLO_TIMEOUT_MS);
    // A new cluster may have raised its level during the wait.
    if (this.current >= level) return { level: this.current, isRaised: false };
    const blocker = this.#findUpgradeBlocker(level, startedAtMs);
    if (blocker !== undefined) throw blocker;
    await this.#raise(limits);
    return { level: this.current, isRaised: true };
  }

  /** On a new cluster's leader, raises the feature level once all members are running. */
  async raiseIfNewCluster(): Promise<void> {
    const { core, applier } = this.#deps;
    const level = this.#levelMax;
    // Until a new leader has applied the entries of earlier terms, it does not know the level.
    const knowsLevel = core.role === 'leader' && applier.lastApplied >= core.termStartIndex;
    const isReady = knowsLevel && isConfigurationCommitted(core) && !this.#isRaising;
    if (!isReady || this.current >= level || !this.#isNewCluster() || this.#findUpgradeBlocker(level) !== undefined)
      return;
    // A timer calls this method again if the proposal fails.
    await this.#raise(this.#backgroundLimits).catch(() => {});
  }

  /**
   * Whether the cluster was bootstrapped at this release's level. Its first leader knows that. A later one needs the
   * word of all remaining initial voters, who must be a majority: a single directory also looks new if it was wiped,
   * or if its node was first started long after the others.
   */
  #isNewCluster(): boolean {
    const { core } = this.#deps;
    if (this.#hasSeenOlderVersion) return false;
    if (core.termStartIndex === FIRST_TERM_START_INDEX) return true;
    const { voters } = core.configuration;
    const levels = voters
      .filter(({ incarnation }) => incarnation === null)
      .map(({ id }) => (id === core.options.id ? this.#deps : this.#peerVersions.get(id))?.bootstrapLevel);
    return levels.length >= getQuorumSize(voters.length) && levels.every((level) => level === this.#levelMax);
  }

  /**
   * On the leader, enables the commands that all members implement. If no command is enabled yet, it ignores members
   * that are down, because a new cluster must be able to start with a majority.
   */
  enableCommands(): void {
    const { core, applier, machine } = this.#deps;
    const { commandSet } = machine;
    if (commandSet === undefined || commandSet.enabled.size === commandSet.names.length || this.#isEnabling) return;
    // Until a new leader has applied the entries of earlier terms, it does not know what is enabled.
    if (core.role !== 'leader' || applier.lastApplied < core.termStartIndex || !isConfigurationCommitted(core)) return;
    const names = commandSet.names.filter((name) => {
      if (commandSet.enabled.has(name)) return false;
      const { lacking, unresponsive } = this.#findLaggingMembers(({ commands }) => commands?.includes(name));
      return lacking.length === 0 && (unresponsive.length === 0 || commandSet.enabled.size === 0);
    });
    if (names.length > 0)
      void this.#proposeEnablement(commandSet.encodeChange({ step: 'enable', version: commandSet.version, names }));
  }

  async #raise(limits: WaitLimits): Promise<void> {
    this.#isRaising = true;
    try {
      await this.#propose({ kind: 'level', timeMs: this.#deps.clock.wallMs(), level: this.#levelMax }, limits);
    } finally {
      this.#isRaising = false;
    }
  }

  async #proposeEnablement(command: Uint8Array): Promise<void> {
    this.#isEnabling = true;
    const timeMs = this.#deps.clock.wallMs();
    // A timer calls `enableCommands` again if the proposal fails.
    await this.#propose({ kind: 'command', timeMs, command }, this.#backgroundLimits).catch(() => {});
    this.#isEnabling = false;
  }

  async #requireEnabled(name: string): Promise<void> {
    const { machine } = this.#deps;
    const isEnabled = () => machine.commandSet?.enabled.has(name) === true;
    const findLagging = () => this.#findLaggingMembers(({ commands }) => commands?.includes(name));
    this.enableCommands();
    // If this node was just upgraded, it needs time to exchange hellos with its peers, including the leader.
    await this.#pollUntilApplied(() => isEnabled() || findLagging().lacking.length > 0, HELLO_TIMEOUT_MS);
    if (isEnabled()) return;
    const { lacking, unresponsive } = findLagging();
    const reason = describeLaggingNodes(lacking, unresponsive) || 'the leader must hear from every member';
    throw new RaftError('unsupported', `The command "${name}" is not enabled yet: ${reason}. Nothing was done.`);
  }

  /** Polls for `timeoutMs`, and then until the entries appended by then are applied: on a slow disk, that takes longer. */
  async #pollUntilApplied(isDone: () => boolean, timeoutMs: number): Promise<void> {
    const { core, applier, clock } = this.#deps;
    await pollUntil(clock, isDone, timeoutMs);
    const { lastIndex } = core.log;
    await pollUntil(clock, () => isDone() || applier.lastApplied >= lastIndex, deriveTimeouts(core.options).diskMs);
  }

  /** Proposes an entry. Resolves when this node has applied it. */
  async #propose(payload: WritablePayload, limits: WaitLimits): Promise<void> {
    const { driver, pending } = this.#deps;
    const command = encodePayload(payload);
    await pending.trackCommand(limits, (proposalId) => driver.propose({ proposalId, command }));
  }

  /** Returns an error that names the members that are too old for `level`, or not heard from since `heardSinceMs`. */
  #findUpgradeBlocker(level: number, heardSinceMs?: number): RaftError | undefined {
    const { lacking, unresponsive } = this.#findLaggingMembers(({ levelMax }) => levelMax >= level, heardSinceMs);
    return lacking.length + unresponsive.length === 0 ? undefined : createNotUpgradedError(lacking, unresponsive);
  }

  /** Names the other members that lack a feature, and those that have sent no hello since `heardSinceMs`. */
  #findLaggingMembers(
    hasFeature: (version: PeerVersion) => boolean | undefined,
    heardSinceMs = this.#deps.clock.nowMs() - HELLO_TIMEOUT_MS,
  ): { readonly lacking: readonly string[]; readonly unresponsive: readonly string[] } {
    const { core } = this.#deps;
    const lacking: string[] = [];
    const unresponsive: string[] = [];
    for (const { id, url } of listAllMembers(core.configuration)) {
      if (id === core.options.id) continue;
      const version = this.#peerVersions.get(id);
      const name = version?.name ?? url ?? id;
      if (version === undefined || version.lastHelloAtMs < heardSinceMs) unresponsive.push(name);
      else if (hasFeature(version) !== true) lacking.push(name);
    }
    return { lacking, unresponsive };
  }
}
