import { isMsgpackMap, type MsgpackMap } from '../../../../logfmt/containers/msgpack.ts';
import { wordsOf } from '../value-words.ts';
import { listIn, partIn, textIn } from './fields.ts';
import type { Behavior } from './key-values.ts';
import { type Found, type Journal, Table } from './tables.ts';

interface Node {
  readonly id: string;
  readonly name: string;
}

interface Check {
  /** Empty for a check of the node. */
  readonly service: string;
  readonly isCritical: boolean;
}

export interface Session {
  readonly name: string;
  readonly node: string;
  readonly checks: readonly string[];
  readonly behavior: Behavior;
}

/** Called for each session that ends. `why` is a clause. */
type OnEnd = (id: string, session: Found<Session>, why: string) => void;

/** The check by which Consul notices that a node has failed. */
const NODE_HEALTH = 'serfhealth';

/**
 * Consul's sessions, and what they depend on: nodes, services and checks (agent/consul/state/catalog.go, session.go). The
 * methods return why a request failed.
 */
export class Catalog {
  readonly #nodes: Table<Node>;
  /** `NODE/SERVICE`, and `NODE/CHECK`. */
  readonly #services: Table<object>;
  readonly #checks: Table<Check>;
  readonly #sessions: Table<Session>;
  readonly #onEnd: OnEnd;

  constructor(journal: Journal, isWhole: boolean, onEnd: OnEnd) {
    this.#nodes = new Table(journal, isWhole);
    this.#services = new Table(journal, isWhole);
    this.#checks = new Table(journal, isWhole);
    this.#sessions = new Table(journal, isWhole);
    this.#onEnd = onEnd;
  }

  session(id: string): Found<Session> {
    return this.#sessions.get(id);
  }

  /** A node, with a service or checks if the request has any. */
  register(request: MsgpackMap): string | undefined {
    const name = textIn(request, 'Node');
    const service = partIn(request, 'Service');
    const checks = [request.get('Check'), ...listIn(request, 'Checks')].filter(isMsgpackMap);
    const failure = this.setNode(name, textIn(request, 'ID'));
    if (failure !== undefined) return failure;
    if (service !== undefined) this.setService(name, textIn(service, 'ID'));
    return checks.map((check) => this.setCheck(check)).find((why) => why !== undefined);
  }

  setNode(name: string, id: string): string | undefined {
    const node = this.#nodes.get(keyOf(name));
    if (id !== '' && node?.id !== id) {
      const health = this.#checks.get(keyOf(name, NODE_HEALTH));
      if (node && node.id !== '' && health?.isCritical === false) return 'another node has this name';
      const renamed = this.#nodes.under('').find(([, each]) => each.id === id);
      if (renamed !== undefined) this.removeNode(renamed[1].name);
    }
    this.#nodes.set(keyOf(name), { id: id || (node?.id ?? ''), name });
    return undefined;
  }

  setService(node: string, id: string): void {
    this.#services.set(keyOf(node, id), {});
  }

  setCheck(check: MsgpackMap): string | undefined {
    const node = textIn(check, 'Node');
    const id = textIn(check, 'CheckID');
    const service = textIn(check, 'ServiceID');
    if (this.#nodes.get(keyOf(node)) === null) return 'its node was not registered';
    if (service !== '' && this.#services.get(keyOf(node, service)) === null)
      return 'its service was not registered';
    const status = textIn(check, 'Status') || CRITICAL;
    if (status === CRITICAL) this.#endSessionsOf(node, id, `check "${id}" was critical`);
    this.#checks.set(keyOf(node, id), { service, isCritical: status === CRITICAL });
    return undefined;
  }

  deregister(request: MsgpackMap): void {
    const node = textIn(request, 'Node');
    const service = textIn(request, 'ServiceID');
    const check = textIn(request, 'CheckID');
    if (service !== '') this.removeService(node, service);
    else if (check !== '') this.removeCheck(node, check);
    else this.removeNode(node);
  }

  removeNode(name: string): void {
    const why = 'the node was deregistered';
    for (const [id, { node }] of this.#sessions.under(''))
      if (keyOf(node) === keyOf(name)) this.endSession(id, why);
    for (const table of [this.#services, this.#checks]) {
      for (const [key] of table.under(keyOf(name, ''))) table.set(key, null);
      table.markEmpty(keyOf(name, ''));
    }
    this.#nodes.set(keyOf(name), null);
  }

  removeService(node: string, id: string): void {
    for (const [key, { service }] of this.#checks.under(keyOf(node, ''))) {
      if (service.toLowerCase() !== id.toLowerCase()) continue;
      this.#endSessionsOf(node, key.slice(keyOf(node, '').length), `service "${id}" was deregistered`);
      this.#checks.set(key, null);
    }
    this.#services.set(keyOf(node, id), null);
  }

  removeCheck(node: string, id: string): void {
    if (this.#checks.get(keyOf(node, id)) === null) return;
    this.#endSessionsOf(node, id, `check "${id}" was deregistered`);
    this.#checks.set(keyOf(node, id), null);
  }

  createSession(request: MsgpackMap): string | undefined {
    const session = sessionIn(request);
    if (this.#nodes.get(keyOf(session.node)) === null) return 'its node was not registered';
    const checks = session.checks.map((id) => this.#checks.get(keyOf(session.node, id)));
    if (checks.some((check) => check === null || check?.isCritical === true))
      return 'one of its checks was critical or missing';
    this.#sessions.set(textIn(request, 'ID'), session);
    return undefined;
  }

  /** Puts a session as it was saved. */
  restoreSession(saved: MsgpackMap): void {
    this.#sessions.set(textIn(saved, 'ID'), sessionIn(saved));
  }

  endSession(id: string, why: string): void {
    const session = this.#sessions.get(id);
    if (session === null) return;
    this.forgetSession(id);
    this.#onEnd(id, session, why);
  }

  /** In a transaction, Consul deletes a session without releasing what it holds. */
  forgetSession(id: string): void {
    this.#sessions.set(id, null);
  }

  #endSessionsOf(node: string, check: string, why: string): void {
    const isOnCheck = (session: Session) =>
      keyOf(session.node) === keyOf(node) && session.checks.includes(check.toLowerCase());
    for (const [id, session] of this.#sessions.under('')) if (isOnCheck(session)) this.endSession(id, why);
  }
}

const CRITICAL = 'critical';

/** Consul ignores the case of these names. */
function keyOf(...names: readonly string[]): string {
  return names.join('/').toLowerCase();
}

function sessionIn(fields: MsgpackMap): Session {
  const checks = [
    ...listIn(fields, 'Checks'),
    ...listIn(fields, 'NodeChecks'),
    ...listIn(fields, 'ServiceChecks'),
  ];
  return {
    name: textIn(fields, 'Name'),
    node: textIn(fields, 'Node'),
    checks: checks.map((check) => (isMsgpackMap(check) ? textIn(check, 'ID') : wordsOf(check)).toLowerCase()),
    behavior: textIn(fields, 'Behavior') === 'delete' ? 'delete' : 'release',
  };
}
