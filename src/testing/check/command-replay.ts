import { decodeUtf8 } from '../../lib/bytes.ts';
import type { MachineType } from '../../machines/machine-type.ts';
import { toMachine } from '../../machines/to-machine.ts';
import { decodePayload, type Entry } from '../../raft/model/entry.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { SessionMachine } from '../../raft/sessions/session-machine.ts';

/** A command of a client. Commands that certainly had no effect are not recorded. */
export interface SentCommand {
  readonly client: number;
  readonly command: string;
  /** The highest index acknowledged to any client before this command was sent. The command's index must be higher. */
  readonly after: number;
  /** Null if no response arrived. */
  readonly result: { readonly index: number; readonly response: string } | null;
}

export interface CommandEvidence {
  /** The state before the first command. `entries` are the committed entries after this snapshot. */
  readonly start: Snapshot;
  readonly entries: readonly Entry[];
  readonly sent: readonly SentCommand[];
  /** The final snapshot of each node, by node name. */
  readonly ends: ReadonlyMap<string, Snapshot>;
}

export interface CommandVerdict {
  /** The acknowledged commands that are not in the log at the index that their client was given. */
  readonly lost: readonly string[];
  /** Whether the log explains all results of the clients. */
  readonly isLinearizable: boolean;
  readonly problem: string | undefined;
}

export const DETERMINISM_HINT = "Look for clocks, random values and anything else outside a command's arguments.";

const WARM_UP_ENTRIES = 1_000;

/** Replays the log on a new machine. Compares the result with the clients' responses and the nodes' snapshots. */
export function checkCommands(type: MachineType, evidence: CommandEvidence): CommandVerdict {
  // A variable outside the state starts equal in every process, so only a second machine in one process exposes it.
  replayCommands(type, { ...evidence, entries: evidence.entries.slice(0, WARM_UP_ENTRIES), ends: new Map() });
  const { applied, differingNodes } = replayCommands(type, evidence);
  const lost: string[] = [];
  const sessions = new Set<string>();
  const unansweredCounts = new Map<string, number>();
  let problem: string | undefined;
  for (const { command, after, result } of evidence.sent) {
    const replayed = result === null ? undefined : applied.get(result.index);
    if (result === null) unansweredCounts.set(command, (unansweredCounts.get(command) ?? 0) + 1);
    else if (replayed?.command !== command) lost.push(`${command} at index ${result.index}`);
    else {
      // Remove the entry, so that a second acknowledgement of the same index counts as lost.
      applied.delete(result.index);
      sessions.add(replayed.session);
      if (replayed.response !== result.response)
        problem ??= `${command} at index ${result.index} got ${result.response}, but a replay got ${replayed.response}. ${DETERMINISM_HINT}`;
      if (result.index <= after) problem ??= `${command} has index ${result.index}, but was sent after entry ${after}.`;
    }
  }
  for (const [index, { command, session }] of applied) {
    // Only unacknowledged entries remain. Skip those of other sessions: other programs may use the cluster too.
    if (!sessions.has(session)) continue;
    const unansweredCount = unansweredCounts.get(command) ?? 0;
    if (unansweredCount === 0) problem ??= `${command} was applied more often than sent, including at index ${index}.`;
    unansweredCounts.set(command, unansweredCount - 1);
  }
  if (lost.length > 0) problem = 'Acknowledged commands are missing.';
  const isLinearizable = problem === undefined;
  if (differingNodes.length > 0)
    problem ??= `The state of ${differingNodes.join(', ')} differs from a replay of the log. ${DETERMINISM_HINT}`;
  return { lost, isLinearizable, problem };
}

function replayCommands(type: MachineType, { start, entries, ends }: CommandEvidence) {
  const machine = new SessionMachine(toMachine(type.create()));
  const applied = new Map<number, Record<'command' | 'response' | 'session', string>>();
  const differingNodes = new Set(ends.keys());
  const compareNodes = (index: number) => {
    for (const [name, { info, state }] of ends) {
      if (info.index !== index) continue;
      const nodeMachine = new SessionMachine(toMachine(type.create()));
      void nodeMachine.restore(state, info.index);
      if (nodeMachine.hashValues() === machine.hashValues()) differingNodes.delete(name);
    }
  };
  void machine.restore(start.state, start.info.index);
  compareNodes(start.info.index);
  for (const entry of entries) {
    const payload = decodePayload(entry.command);
    // The `0` in both calls is the feature level, which a defined machine ignores.
    if (payload.kind === 'command') machine.apply(entry.index, payload.command, 0, payload.timeMs);
    if (payload.kind === 'session') {
      const result = machine.applyInSession(entry, payload, 0, 'timeMs' in payload ? payload.timeMs : 0);
      // Skip a retry, whose result has the index of the first attempt.
      if (result.type === 'answered' && result.index === entry.index) {
        const [command, response] = [decodeUtf8(payload.command), decodeUtf8(result.response)];
        applied.set(entry.index, { command, response, session: payload.place.session });
      }
    }
    compareNodes(entry.index);
  }
  return { applied, differingNodes: [...differingNodes] };
}
