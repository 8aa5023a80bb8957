import { isMsgpackMap, type MsgpackMap } from '../../containers/msgpack.ts';
import { formatMsgpackValue } from '../command-summary.ts';
import { getListField, getMapField, getTextField } from '../message.ts';
import type { SessionBehavior } from './key-store.ts';
import { type RowLookup, Table, type UndoJournal } from './tables.ts';

interface CatalogNode {
  readonly id: string;
  readonly name: string;
}

interface HealthCheck {
  /** Empty for a node check. */
  readonly serviceId: string;
  readonly isCritical: boolean;
  /** Set for a check of type `session` (Consul 1.21), which is critical until a session with this name exists. */
  readonly sessionName: string | undefined;
}

export interface ConsulSession {
  readonly name: string;
  readonly node: string;
  readonly checkIds: readonly string[];
  readonly behavior: SessionBehavior;
}

/** Called for each session that is invalidated. `reason` is a clause such as `the node was deregistered`. */
type SessionEndHandler = (id: string, session: RowLookup<ConsulSession>, reason: string) => void;

/** The check through which Consul notices that a node has failed. */
const NODE_HEALTH_CHECK = 'serfhealth';

/**
 * A model of Consul's sessions and of the nodes, services and checks that they depend on
 * (agent/consul/state/catalog.go, session.go). A method that can fail returns the reason, or undefined on success. A
 * table lookup returns null if the row does not exist, and undefined if that is unknown because the log is incomplete.
 */
export class ConsulCatalog {
  readonly #nodes: Table<CatalogNode>;
  /** Keyed by `NODE/SERVICE`. Checks are keyed by `NODE/CHECK`. */
  readonly #services: Table<object>;
  readonly #checks: Table<HealthCheck>;
  readonly #sessions: Table<ConsulSession>;
  readonly #onSessionEnd: SessionEndHandler;

  /** `isComplete` means that the replay knows every row, so a lookup never returns undefined. */
  constructor(journal: UndoJournal, isComplete: boolean, onSessionEnd: SessionEndHandler) {
    this.#nodes = new Table(journal, isComplete);
    this.#services = new Table(journal, isComplete);
    this.#checks = new Table(journal, isComplete);
    this.#sessions = new Table(journal, isComplete);
    this.#onSessionEnd = onSessionEnd;
  }

  getSession(id: string): RowLookup<ConsulSession> {
    return this.#sessions.get(id);
  }

  register(request: MsgpackMap): string | undefined {
    const name = getTextField(request, 'Node');
    const service = getMapField(request, 'Service');
    const checks = [request.get('Check'), ...getListField(request, 'Checks')].filter(isMsgpackMap);
    const failure = this.setNode(name, getTextField(request, 'ID'));
    if (failure !== undefined) return failure;
    if (service !== undefined) this.setService(name, getTextField(service, 'ID'));
    return checks.map((check) => this.setCheck(check)).find((reason) => reason !== undefined);
  }

  setNode(name: string, id: string): string | undefined {
    const nodeWithSameName = this.#nodes.get(toTableKey(name));
    if (id !== '' && nodeWithSameName?.id !== id) {
      const healthCheck = this.#checks.get(toTableKey(name, NODE_HEALTH_CHECK));
      // Reject a node with another ID if a healthy node has this name.
      if (nodeWithSameName && nodeWithSameName.id !== '' && healthCheck?.isCritical === false)
        return 'another node has this name';
      const nodeWithSameId = this.#nodes.listByPrefix('').find(([, each]) => each.id === id);
      if (nodeWithSameId !== undefined) this.removeNode(nodeWithSameId[1].name);
    }
    this.#nodes.set(toTableKey(name), { id: id || (nodeWithSameName?.id ?? ''), name });
    return undefined;
  }

  setService(node: string, id: string): void {
    this.#services.set(toTableKey(node, id), {});
  }

  setCheck(check: MsgpackMap): string | undefined {
    const node = getTextField(check, 'Node');
    const id = getTextField(check, 'CheckID');
    const serviceId = getTextField(check, 'ServiceID');
    if (this.#nodes.get(toTableKey(node)) === null) return 'its node was not registered';
    if (serviceId !== '' && this.#services.get(toTableKey(node, serviceId)) === null)
      return 'its service was not registered';
    const status = getTextField(check, 'Status') || CRITICAL;
    if (status === CRITICAL) this.#invalidateSessionsForCheck(node, id, `check "${id}" was critical`);
    const definition = getMapField(check, 'Definition') ?? new Map();
    const sessionName = getTextField(check, 'Type') === 'session' ? getTextField(definition, 'SessionName') : undefined;
    this.#checks.set(toTableKey(node, id), { serviceId, isCritical: status === CRITICAL, sessionName });
    return undefined;
  }

  deregister(request: MsgpackMap): void {
    const node = getTextField(request, 'Node');
    const serviceId = getTextField(request, 'ServiceID');
    const checkId = getTextField(request, 'CheckID');
    if (serviceId !== '') this.removeService(node, serviceId);
    else if (checkId !== '') this.removeCheck(node, checkId);
    else this.removeNode(node);
  }

  removeNode(name: string): void {
    const reason = 'the node was deregistered';
    for (const [id, { node }] of this.#sessions.listByPrefix(''))
      if (toTableKey(node) === toTableKey(name)) this.invalidateSession(id, reason);
    for (const table of [this.#services, this.#checks]) {
      for (const [key] of table.listByPrefix(toTableKey(name, ''))) table.set(key, null);
      table.markPrefixDeleted(toTableKey(name, ''));
    }
    this.#nodes.set(toTableKey(name), null);
  }

  removeService(node: string, id: string): void {
    for (const [key, { serviceId }] of this.#checks.listByPrefix(toTableKey(node, ''))) {
      if (serviceId.toLowerCase() !== id.toLowerCase()) continue;
      this.#invalidateSessionsForCheck(
        node,
        key.slice(toTableKey(node, '').length),
        `service "${id}" was deregistered`,
      );
      this.#checks.set(key, null);
    }
    this.#services.set(toTableKey(node, id), null);
  }

  removeCheck(node: string, id: string): void {
    if (this.#checks.get(toTableKey(node, id)) === null) return;
    this.#invalidateSessionsForCheck(node, id, `check "${id}" was deregistered`);
    this.#checks.set(toTableKey(node, id), null);
  }

  createSession(request: MsgpackMap): string | undefined {
    const session = decodeSession(request);
    if (this.#nodes.get(toTableKey(session.node)) === null) return 'its node was not registered';
    const checks = session.checkIds.map((id) => this.#checks.get(toTableKey(session.node, id)));
    if (checks.some((check) => check === null || (check?.isCritical === true && check.sessionName === undefined)))
      return 'one of its checks was critical or missing';
    this.#sessions.set(getTextField(request, 'ID'), session);
    return undefined;
  }

  restoreSession(snapshotRow: MsgpackMap): void {
    this.#sessions.set(getTextField(snapshotRow, 'ID'), decodeSession(snapshotRow));
  }

  invalidateSession(id: string, reason: string): void {
    const session = this.#sessions.get(id);
    if (session === null) return;
    this.deleteSession(id);
    this.#onSessionEnd(id, session, reason);
    if (session === undefined) return;
    // The checks that follow this session become critical, which invalidates the other sessions that depend on them.
    const prefix = toTableKey(session.node, '');
    for (const [key, { sessionName }] of this.#checks.listByPrefix(prefix)) {
      const checkId = key.slice(prefix.length);
      if (sessionName === session.name)
        this.#invalidateSessionsForCheck(session.node, checkId, `check "${checkId}" was critical`);
    }
  }

  /** Deletes a session without releasing its locks, as Consul does in a transaction. */
  deleteSession(id: string): void {
    this.#sessions.set(id, null);
  }

  #invalidateSessionsForCheck(node: string, checkId: string, reason: string): void {
    const dependsOnCheck = (session: ConsulSession) =>
      toTableKey(session.node) === toTableKey(node) && session.checkIds.includes(checkId.toLowerCase());
    for (const [id, session] of this.#sessions.listByPrefix(''))
      if (dependsOnCheck(session)) this.invalidateSession(id, reason);
  }
}

const CRITICAL = 'critical';

/** Joins names into a lowercase key, because Consul ignores their case. */
function toTableKey(...names: readonly string[]): string {
  return names.join('/').toLowerCase();
}

function decodeSession(fields: MsgpackMap): ConsulSession {
  const checks = [
    ...getListField(fields, 'Checks'),
    ...getListField(fields, 'NodeChecks'),
    ...getListField(fields, 'ServiceChecks'),
  ];
  return {
    name: getTextField(fields, 'Name'),
    node: getTextField(fields, 'Node'),
    checkIds: checks.map((check) =>
      (isMsgpackMap(check) ? getTextField(check, 'ID') : formatMsgpackValue(check)).toLowerCase(),
    ),
    behavior: getTextField(fields, 'Behavior') === 'delete' ? 'delete' : 'release',
  };
}
