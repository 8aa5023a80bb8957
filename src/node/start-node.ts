import { createClient } from '../client/client.ts';
import type { CallOptions, RaftClient } from '../client/client-types.ts';
import { createMachineCaller, type MachineCaller } from '../client/machine-client.ts';
import { linkSignals } from '../lib/abort.ts';
import { requirePresent } from '../lib/assert.ts';
import { concatBytes, isBytes } from '../lib/bytes.ts';
import { createUsageError, getExitCode, RaftError } from '../lib/errors.ts';
import { UPGRADE_TIMEOUT_MS } from '../lib/limits.ts';
import { createSafeLogger, type Logger } from '../lib/logger.ts';
import { escapeMultilineText } from '../lib/text/terminal-escape.ts';
import { Credentials } from '../net/tls/credentials.ts';
import { getBuiltInType, type MachineType, toDefinedType } from '../raft/create-machine.ts';
import type { MachineDefinition } from '../raft/defined/definition.ts';
import { KvMachine } from '../raft/kv/kv-machine.ts';
import { CUSTOM_MACHINE } from '../raft/machine/machine-name.ts';
import { INDEX_ZERO } from '../raft/model/brands.ts';
import type { ServiceStatus, UpgradeResult } from '../raft/service.ts';
import type { StateMachine } from '../raft/state-machine.ts';
import { Leadership, type LeaderTask } from './leadership.ts';
import { LocalCaller } from './local-caller.ts';
import { createMachineWatches, type MachineWatches } from './machine-watches.ts';
import type { NodeOptions, RunningNode } from './open-node.ts';
import { chooseOwnUrl, upgradeScheme } from './own-address.ts';
import { runNode } from './run-node.ts';
import { resolveStartOptions, type StartNodeOptions } from './start-options.ts';

/** A node that runs in this process. */
export interface RaftNode {
  readonly id: string;
  /** The base URL at which clients and other nodes reach this one. */
  readonly url: string;
  /** Whether this node believes that it leads. The belief can be out of date: see `whileLeader`. */
  readonly isLeader: boolean;
  /** A client of this node's cluster: for the key-value store, for commands as bytes, and for administration. */
  readonly client: RaftClient;
  /** Resolves when the node has stopped: with null after `stop`, or with the reason, such as `removed`. */
  readonly stopped: Promise<RaftError | null>;
  /** Throws `stopping` unless the node runs. */
  status(): ServiceStatus;
  /**
   * Runs `task` each time this node becomes the leader, and aborts the task's signal when the leadership ends. A task
   * that throws runs again after a second. A leader that is paused or cut off learns of its successor late, so the
   * tasks of two nodes can overlap. If something must happen only once, decide it in a replicated command.
   */
  whileLeader(task: LeaderTask): void;
  /**
   * Ends a rolling deployment, like `raft upgrade finish`: migrates the cluster to the newest version of the machine
   * and of raft. It cannot be undone, and is safe to repeat. Errors: those of `RaftClient.finishUpgrade`.
   */
  finishUpgrade(options?: CallOptions): Promise<UpgradeResult>;
  /** Ends the tasks, waits for the calls in progress, hands over the leadership, and closes the data directory. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** A node that runs a machine from `defineMachine`. */
export interface MachineNode<Commands, Queries> extends RaftNode, MachineCaller<Commands, Queries> {
  /**
   * Yields the linearizable result of a query, and then its newest result after each change. Ends when the signal
   * aborts, or after `stop`. Errors: those of a query; `no-leader` if the node stays cut off; `stopping` if it fails.
   */
  readonly watch: MachineWatches<Queries>;
}

/**
 * Starts a node as `raft node run` does: it bootstraps or joins a cluster, and replaces damaged data by itself.
 * Resolves once the node listens or, with `join`, once it is a member. Errors: `usage`, `configuration`,
 * `already-running`, `address-in-use`, `damaged`, `unreachable`, `unsupported`.
 *
 * @example
 * ```ts
 * const peers = ['127.0.0.1:7600', '127.0.0.1:7601', '127.0.0.1:7602'];
 * await using node = await startNode({ machine: queue, dataDir: './data', listen: '127.0.0.1:7600', peers });
 * const id = await node.commands.add('mail');
 * ```
 */
export function startNode<State, Commands, Queries>(
  options: StartNodeOptions & { readonly machine: MachineDefinition<State, Commands, Queries> },
): Promise<MachineNode<Commands, Queries>>;
/**
 * Starts a node with a plain state machine, or by default with the key-value store. A node that replaces damaged data
 * needs a fresh machine, so pass a function that creates one, unless the machine has `snapshot` and `restore`.
 */
export function startNode(
  options: StartNodeOptions & { readonly machine?: StateMachine | (() => StateMachine) | undefined },
): Promise<RaftNode>;
export async function startNode(options: StartNodeOptions & { readonly machine?: unknown }): Promise<RaftNode> {
  const machineType = toMachineType(options?.machine);
  const settings = await resolveStartOptions(options ?? {}, machineType.name);
  const logger = createSafeLogger(options.logger ?? STDERR_LOGGER);
  const leadership = new Leadership(logger);
  const nodeOptions: NodeOptions = {
    ...settings,
    logger,
    createMachine: machineType.create,
    onRoleChange: (role, term) => leadership.setTerm(role === 'leader' ? term : undefined),
  };
  const { getCurrent, ended, requestStop } = await launch(nodeOptions, leadership, options);
  const { server, url: listenUrl } = getCurrent();
  const member = server.isRunning ? server.status().members.find(({ id }) => id === settings.id) : undefined;
  const url = upgradeScheme(chooseOwnUrl(settings, member?.url) ?? listenUrl, settings.tls);
  const caller = new LocalCaller(() => getCurrent().server);
  const client = createClient({ servers: url, credentials: settings.tls && new Credentials(settings.tls.files) });
  let wasStoppedRead = false;
  let drained: Promise<void> | undefined;
  const drain = () => (drained ??= leadership.close().then(() => caller.drain()));
  const stopped = ended.then(async (reason) => {
    client.close();
    caller.close(reason);
    await drain();
    if (reason?.code === 'removed') logger.warn([reason.message, 'It has stopped.', ...reason.suggestions].join(' '));
    else if (reason !== null) (options.onFailure ?? ((error) => reportFailure(error, logger, wasStoppedRead)))(reason);
    return reason;
  });
  const stop = async () => {
    await drain();
    requestStop();
    await stopped;
  };
  return {
    ...(machineType.definition && createMachineCaller(machineType.definition, caller)),
    ...(machineType.definition && { watch: createMachineWatches(machineType.definition, caller) }),
    id: settings.id,
    url,
    get isLeader() {
      return leadership.isLeader;
    },
    client,
    get stopped() {
      wasStoppedRead = true;
      return stopped;
    },
    status: () => getCurrent().server.status(),
    finishUpgrade: (callOptions) => client.finishUpgrade({ timeoutMs: UPGRADE_TIMEOUT_MS, ...callOptions }),
    whileLeader: (task) => leadership.add(task),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

/**
 * Runs the node in the background, and waits until it has started and joined. The node is reopened after it replaces
 * damaged data, so `getCurrent` returns the latest instance. `ended` resolves when the node has stopped for good.
 */
async function launch(options: NodeOptions, leadership: Leadership, { keepDamaged, signal }: StartNodeOptions) {
  const stopController = new AbortController();
  const requestStop = () => stopController.abort();
  const unlink = linkSignals(stopController, signal);
  let current: RunningNode | undefined;
  let onReady = (): void => {};
  const ready = new Promise<undefined>((resolve) => {
    onReady = () => resolve(undefined);
  });
  const ended = runNode(options, {
    signal: stopController.signal,
    seeds: undefined,
    keepsDamagedData: keepDamaged === true,
    onStarted: (node) => {
      current = node;
      node.joined.then(onReady, () => {});
      void node.stopped.then(() => leadership.setTerm(undefined));
    },
  });
  const failure = await Promise.race([ready, ended]).finally(unlink);
  if (failure !== undefined || stopController.signal.aborted)
    throw (await ended) ?? new RaftError('stopping', 'Node startup was cancelled.');
  return { getCurrent: () => requirePresent(current, 'a node'), ended, requestStop };
}

const STDERR_LOGGER: Logger = {
  info: () => {},
  warn: (message) => process.emitWarning(escapeMultilineText(message), 'RaftWarning'),
};

/** Logs the failure. Exits the process, so that it does not outlive its node, unless the caller has read `stopped`. */
function reportFailure({ code, message, suggestions }: RaftError, logger: Logger, wasStoppedRead: boolean): void {
  logger.warn([`The node has stopped. ${message}`, ...suggestions].join('\n  '));
  process.exitCode = getExitCode(code);
  // Delay the exit, because `process.emitWarning` prints on the next tick.
  if (!wasStoppedRead) setImmediate(() => process.exit());
}

function toMachineType(machine: unknown): MachineType {
  if (machine === undefined) return getBuiltInType('kv');
  if (typeof machine !== 'function' && typeof Object(machine).apply !== 'function') return toDefinedType(machine);
  const first: StateMachine = typeof machine === 'function' && machine.length === 0 ? machine() : machine;
  if (typeof first === 'function' || typeof first?.apply !== 'function' || typeof first.query !== 'function')
    throw createUsageError(
      'A plain machine must be an object with apply() and query(), or a function that returns one.',
    );
  const createNext = typeof machine === 'function' ? () => machine() : createResetter(first);
  let isFirst = true;
  const create = () => {
    const next = isFirst ? first : createNext();
    isFirst = false;
    return next;
  };
  return { name: first instanceof KvMachine ? 'kv' : CUSTOM_MACHINE, create };
}

/** Returns a function that puts the machine back into the state that it has now. */
function createResetter(machine: StateMachine): () => StateMachine {
  const chunks = machine.restore && machine.snapshot?.();
  const initialState = chunks && concatBytes(isBytes(chunks) ? [chunks] : [...chunks]);
  return () => {
    if (initialState === undefined)
      throw new RaftError('configuration', 'The damaged data was moved aside, but the machine cannot be reset.', {
        suggestions: ['Restart the process: the node then copies the data from the other nodes.'],
      });
    machine.restore?.(initialState, INDEX_ZERO);
    return machine;
  };
}
