import { assertNever } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import {
  APPEND_BYTES_MAX,
  APPEND_ENTRIES_MAX,
  LOG_PAGE_BYTES_MAX,
  SNAPSHOT_LOG_BYTES_MIN,
} from '../../lib/limits.ts';
import { ATTACH, type MachineHost, type MachineService } from '../built-in-machine.ts';
import type { Committed, CoreEvent, Outcome, Outgoing } from '../core/effects.ts';
import type { CoreState } from '../core/state.ts';
import { ApplyError } from '../machine/apply-error.ts';
import type { ApplyResult, SessionMachine } from '../machine/session-machine.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import { listAllMembers } from '../model/configuration.ts';
import type { Entry } from '../model/entry.ts';
import type { Clock, Connection, LogStore, OpenedStore } from '../ports.ts';
import type { LogPage, RequestOptions, ServiceStatus } from '../service.ts';
import type { ServiceStats } from '../stats.ts';
import { Applier, type ApplierHandlers, createInitialPosition } from './applier.ts';
import { ClientRequests } from './client-requests.ts';
import { ClusterLevel } from './cluster-level.ts';
import { CoreDriver, type DriverHandlers } from './core-driver.ts';
import { createDefaultService } from './default-service.ts';
import { DiskCheck } from './maintenance/disk-check.ts';
import { FreeSpace } from './maintenance/free-space.ts';
import { LogMaintenance } from './maintenance/log-maintenance.ts';
import { Scrubber } from './maintenance/scrubber.ts';
import { SnapshotTransfer } from './maintenance/snapshot-transfer.ts';
import { Snapshotter } from './maintenance/snapshotter.ts';
import { PeerRequests } from './peer-requests.ts';
import { PendingRequests } from './pending-requests.ts';
import { getStateBytesMax, type ServerOptions } from './server-options.ts';
import {
  buildServerStatus,
  describeCoreEvent,
  getLeaderHint,
  OUTDATED_DATA_WARNING,
} from './telemetry/server-status.ts';
import type { StateHashes } from './telemetry/state-hashes.ts';
import type { StatsRecorder } from './telemetry/stats-recorder.ts';
import { createNodeRemovedError } from './validation.ts';
import { toWaitLimits } from './waiting.ts';
import { Watches } from './watches.ts';

/** How long `stop` waits for a disk write in progress. */
const WRITE_WAIT_MS = 2_000;

/** How often the node runs its periodic checks of the disk, the feature level and the reservations. */
const CHECK_INTERVAL_MS = 1_000;

export interface RunningServerParts {
  readonly options: ServerOptions;
  readonly machine: SessionMachine;
  readonly recorder: StatsRecorder;
  readonly core: CoreState;
  readonly opened: OpenedStore;
  readonly connection: Connection;
  readonly stateHashes: StateHashes;
  /** Tells the owning `Server` that it must stop. */
  requestStop(reason: RaftError): void;
}

interface LogPageParts {
  readonly core: Pick<CoreState, 'durableIndex' | 'leaderId' | 'leaderCommit' | 'commitIndex'>;
  readonly applier: Pick<Applier, 'lastApplied'>;
  readonly machine: Pick<SessionMachine, 'hash'>;
  readonly store: Pick<LogStore, 'read' | 'firstIndex'>;
}

/**
 * Creates the components of a running server and wires them together. It receives the callbacks of the driver and the
 * applier (`DriverHandlers`, `ApplierHandlers`) and passes them on to the other components.
 */
export class RunningServer implements DriverHandlers, ApplierHandlers {
  readonly core: CoreState;
  readonly requests: ClientRequests;
  readonly machineService: MachineService;
  readonly watches: Watches;
  readonly clusterLevel: ClusterLevel;
  readonly #parts: RunningServerParts;
  readonly #pending: PendingRequests;
  readonly #driver: CoreDriver;
  readonly #applier: Applier;
  readonly #snapshotter: Snapshotter;
  readonly #peerRequests: PeerRequests;
  readonly #logMaintenance: LogMaintenance;
  readonly #diskCheck: DiskCheck;
  readonly #scrubber: Scrubber;
  #stopChecks: readonly (() => void)[] = [];

  constructor(parts: RunningServerParts) {
    const {
      options,
      machine,
      recorder,
      core,
      opened,
      connection,
      stateHashes,
      requestStop: onFailure,
    } = parts;
    const { clock, timing, logger } = options;
    const { store, snapshots, self, peerMemory, recovered } = opened;
    const { clusterId } = self;
    const start = recovered.snapshot?.info ?? createInitialPosition(core.options.configuration);
    const driver = new CoreDriver({ core, store, clock, recorder, tickMs: timing.heartbeatMs / 2 }, this);
    const applier = new Applier({ store, snapshots, machine, clock, stateHashes, start }, this);
    const pending = new PendingRequests(clock, recorder);
    const shared = { core, driver, applier, pending, machine, store, snapshots, clusterId, clock, logger };
    const readIndex = (request: RequestOptions) => this.requests.readIndex(request);
    const clusterLevel = new ClusterLevel({ ...shared, name: options.name, readIndex });
    this.core = core;
    this.clusterLevel = clusterLevel;
    const host = this.#createHost(parts, applier);
    this.machineService = options.machine[ATTACH]?.(host) ?? createDefaultService(machine, host);
    this.requests = new ClientRequests({
      ...shared,
      connection,
      self,
      peerMemory,
      clusterLevel,
      machineService: this.machineService,
      stateBytesMax: getStateBytesMax(options),
    });
    this.watches = new Watches({
      ...shared,
      machine: options.machine,
      readIndex,
      getLeader: () => getLeaderHint(core),
    });
    this.#parts = parts;
    this.#driver = driver;
    this.#applier = applier;
    this.#pending = pending;
    this.#snapshotter = new Snapshotter({
      ...shared,
      freeSpace: new FreeSpace(opened, logger),
      logBytesMin: options.snapshotLogBytesMin ?? SNAPSHOT_LOG_BYTES_MIN,
      lastBytes: recovered.snapshot?.bytes ?? 0,
    });
    this.#peerRequests = new PeerRequests({
      ...shared,
      transport: connection.transport,
      recorder,
      stateHashes,
      clusterLevel,
      snapshots: new SnapshotTransfer(shared),
      onFailure,
    });
    this.#logMaintenance = new LogMaintenance(core, store, logger);
    this.#diskCheck = new DiskCheck(shared);
    this.#scrubber = new Scrubber({ ...shared, snapshotter: this.#snapshotter, onFailure });
  }

  /** The cluster's feature level, as far as this node has applied the log. */
  get level(): number {
    return this.#applier.level;
  }

  start(): void {
    const { connection, options } = this.#parts;
    connection.transport.start(this.#peerRequests);
    this.#driver.start();
    const checks = [
      () => this.#logMaintenance.saveCommitHintIfChanged(),
      () => this.#snapshotter.checkSpace(),
      () => this.clusterLevel.raiseIfNewCluster(),
      () => this.#logMaintenance.checkFiles(),
      () => this.machineService.maintain(),
    ];
    this.#stopChecks = checks.map((check) => runPeriodically(options.clock, CHECK_INTERVAL_MS, check));
    void this.#scrubber.start();
  }

  /** Rejects the waiting requests and closes the store. `reason` is null if the stop was requested. */
  async stop(reason: RaftError | null): Promise<void> {
    const { connection, options } = this.#parts;
    for (const stop of this.#stopChecks) stop();
    this.#scrubber.stop();
    this.#pending.stop();
    this.#applier.stop();
    this.watches.stop();
    this.machineService.stop();
    const writeOutcome = await this.#driver.stop(WRITE_WAIT_MS);
    await connection.transport.stop();
    // If a write hangs, the files and the lock stay open until the process exits.
    if (writeOutcome === 'ended') await this.#closeStore(reason);
    else options.logger.warn('A disk write did not finish. The log was not closed cleanly.');
  }

  getStatus(): ServiceStatus {
    const { options, core, opened } = this.#parts;
    const { self, peerMemory } = opened;
    return buildServerStatus({ name: options.name, core, self, peerMemory, applier: this.#applier });
  }

  readLog(from: LogIndex): Promise<LogPage> {
    return readCommittedPage(
      { ...this.#parts, store: this.#parts.opened.store, applier: this.#applier },
      from,
    );
  }

  /** Tests an idle disk, so that `getStats` can report whether it accepts writes. */
  async checkDisk(): Promise<void> {
    await this.#diskCheck.run(this.#parts.recorder.diskIdleForMs);
  }

  getStats(): ServiceStats {
    const { options, machine, recorder, core, opened, connection, stateHashes } = this.#parts;
    const { failure, elapsedMs } = this.#diskCheck;
    const disk = {
      logBytes: opened.store.logBytes(),
      ...this.#snapshotter.diskStats,
      isLogLost: this.#logMaintenance.isLost,
      ...(failure === undefined ? {} : { failure }),
    };
    const links = connection.transport.links?.();
    const bytes = machine.stateBytes;
    const report = recorder.report(core, this.#applier.lastApplied, disk);
    return {
      ...report,
      writingForMs: Math.max(report.writingForMs, elapsedMs),
      electionTimeoutMs: core.options.electionTimeoutMsMin,
      differences: stateHashes.differences,
      watches: this.watches.count,
      ...this.machineService.getStats(),
      ...(links === undefined ? {} : { links }),
      ...(bytes === undefined ? {} : { state: { bytes, bytesMax: getStateBytesMax(options) } }),
    };
  }

  send(outgoing: Outgoing): void {
    this.#peerRequests.send(outgoing);
  }

  onCommitted(committed: Committed): void {
    this.#applier.advance(committed);
  }

  onOutcome(outcome: Outcome): void {
    this.#pending.settle(outcome);
  }

  getBackpressure(): { readonly unapplied: number; readonly spareBytes: number } {
    return { unapplied: this.#applier.unapplied, spareBytes: this.#snapshotter.spareBytes };
  }

  /** Logs and records an event of the core, and acts on it. */
  onEvent(event: CoreEvent): void {
    const { options, recorder, connection, requestStop } = this.#parts;
    options.logger.info(describeCoreEvent(event));
    recorder.recordCoreEvent(event);
    switch (event.type) {
      case 'leader':
        this.requests.onLeaderChange();
        return;
      case 'configuration':
        connection.setMembers({ inForce: listAllMembers(event.configuration), all: event.members });
        return;
      case 'removed':
        requestStop(createNodeRemovedError(event.index));
        return;
      case 'outdated':
        options.logger.warn(OUTDATED_DATA_WARNING);
        return;
      case 'role':
      case 'caughtUp':
        return;
      default:
        assertNever(event, 'event');
    }
  }

  onEntryApplied(entry: Entry, result: ApplyResult): void {
    this.#parts.recorder.recordAppliedEntry(entry.command.length);
    this.machineService.applied(entry.index);
    this.#pending.onEntryApplied(entry.index, result);
  }

  onBatchApplied(): void {
    this.watches.wake();
    this.machineService.progressed();
    this.#snapshotter.takeIfDue();
  }

  onSnapshotRestored(bytes: number): void {
    this.#snapshotter.onSnapshotRestored(bytes);
    this.machineService.replaced();
  }

  /** Stops the server because the disk or the state machine has failed, or the core cannot continue safely. */
  onFailure(reason: RaftError): void {
    if (reason instanceof ApplyError) {
      this.#parts.options.logger.warn(reason.formatForLog());
      this.#pending.onApplyFailure(reason);
    }
    this.#parts.requestStop(reason);
  }

  /** Creates the host of the machine's service. It looks up `requests` late, because `ClientRequests` needs the service. */
  #createHost({ core, options, opened, connection }: RunningServerParts, applier: Applier): MachineHost {
    return {
      core,
      clock: options.clock,
      getLastApplied: () => applier.lastApplied,
      waitUntilApplied: (index, request) => applier.waitUntilApplied(index, toWaitLimits(request)),
      readIndex: (request) => this.requests.readIndex(request),
      read: (query, request, onConfirmed) => this.requests.readLinearizable(query, request, onConfirmed),
      propose: (command) => this.requests.submitInternalCommand(command),
      requireLevel: (command, request) => this.clusterLevel.requireSupport(command, request),
      getStartCount: (id) =>
        id === core.options.id
          ? opened.recovered.startCount
          : (opened.peerMemory.recall(id)?.startCount ?? 0),
      fetchUptimeMs: (id) => connection.askUptime?.(id),
    };
  }

  /**
   * Closes the store. Saves the commit hint only after a clean stop, because nothing more may be written after a
   * failure.
   */
  async #closeStore(reason: RaftError | null): Promise<void> {
    const { opened, options } = this.#parts;
    if (reason === null) await this.#logMaintenance.saveCommitHint();
    try {
      await opened.store.close();
    } catch (error) {
      // Everything acknowledged is already durable. Only the cleanup failed, and the next start repeats it.
      options.logger.warn(`The log was not closed cleanly: ${toRaftError(error).message}`);
    }
  }
}

/** Runs `work` now, and again `pauseMs` after each run, until the returned function is called. */
function runPeriodically(clock: Clock, pauseMs: number, work: () => Promise<void>): () => void {
  let isStopped = false;
  let cancel = (): void => {};
  const runOnce = async (): Promise<void> => {
    await work();
    if (!isStopped) cancel = clock.after(pauseMs, () => void runOnce());
  };
  void runOnce();
  return () => {
    isStopped = true;
    cancel();
  };
}

/** Reads one page of committed entries from the local log: see `RaftService.readLog`. */
async function readCommittedPage(
  { core, applier, machine, store }: LogPageParts,
  from: LogIndex,
): Promise<LogPage> {
  const { lastApplied } = applier;
  const hash = from > lastApplied ? undefined : machine.hash();
  const commitIndex = core.leaderId === null ? null : logIndex(Math.max(core.commitIndex, core.leaderCommit));
  const entries: Entry[] = [];
  let next: number = from;
  // Beyond `durableIndex`, the disk may still contain entries from a former leader.
  const countRemaining = () => Math.min(lastApplied, core.durableIndex) - next + 1;
  for (let bytes = 0; countRemaining() > 0 && bytes < LOG_PAGE_BYTES_MAX; ) {
    const batch = await store.read(
      logIndex(next),
      APPEND_BYTES_MAX,
      Math.min(APPEND_ENTRIES_MAX, countRemaining()),
    );
    if (batch.length === 0) break;
    for (const entry of batch) bytes += entry.command.length;
    entries.push(...batch);
    next += batch.length;
  }
  if (entries.length === 0 && from < store.firstIndex())
    throw new RaftError(
      'compacted',
      `A snapshot has replaced entry ${from}. The log begins at ${store.firstIndex()}.`,
    );
  return { entries, commitIndex, stateHash: next > lastApplied ? hash : undefined };
}
