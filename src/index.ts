/**
 * Embeds durable Raft servers in a Node program. The servers speak the protocol of peterbourgon/raft.
 *
 * @packageDocumentation
 */

export { createClient } from './client/client.ts';
export type { RaftClient } from './client/client-types.ts';
export type {
  ElectOptions,
  Lease,
  LeaseOptions,
  Lock,
  LockOptions,
  RegisterOptions,
  Registration,
  TransactionResult,
} from './client/coordination/types.ts';
export {
  connect,
  type MachineCaller,
  type MachineCalls,
  type MachineClient,
  type MachineQueryOptions,
} from './client/machine-client.ts';
export type { WatchEvent } from './client/protocol/schema.ts';
export type { WatchNotice, WatchOptions, WatchTarget } from './client/watch.ts';
export { RaftError, type RaftErrorCode } from './lib/errors.ts';
export type { Logger } from './lib/logger.ts';
export { Credentials } from './net/tls/credentials.ts';
export { type ApplyFunction, type CreateServerOptions, createServer } from './node/create-server.ts';
export { type HttpTransportOptions, httpPeer, httpTransport, localPeer } from './node/http-transport.ts';
export type { LeaderTask } from './node/leadership.ts';
export { LocalHub } from './node/local-hub.ts';
export { type MachineNode, type RaftNode, startNode } from './node/start-node.ts';
export type { StartNodeOptions } from './node/start-options.ts';
export {
  type CommandContext,
  type CommandHandlers,
  defineMachine,
  type HandlerInput,
  type InputSchema,
  type MachineDefinition,
  type QueryHandlers,
  type SchemaResult,
} from './raft/defined/definition.ts';
export { KvMachine } from './raft/kv/kv-machine.ts';
export { EchoMachine } from './raft/machine/echo-machine.ts';
export {
  type LogIndex,
  logIndex,
  type NodeId,
  nodeId,
  parseSessionId,
  type SessionId,
  type Term,
} from './raft/model/brands.ts';
export type { PeerAddress } from './raft/model/configuration.ts';
export type { LockHolder, LockState } from './raft/model/lock.ts';
export type { SessionPlace } from './raft/model/session-command.ts';
export type { Condition, Transaction, Write } from './raft/model/transaction.ts';
export { Server } from './raft/server.ts';
export type {
  CommandOptions,
  CommandResult,
  Consistency,
  OpenWatchOptions,
  RequestOptions,
  ServiceStatus,
  Watch,
  WatchNews,
} from './raft/service.ts';
export type {
  Change,
  ChangeHistory,
  ChangePage,
  ChangeSelector,
  StateMachine,
} from './raft/state-machine.ts';
export { DEFAULT_TIMING, type Timing } from './raft/timing.ts';
