// Health rules for members that run different state machines, and for the timers of a defined machine.

import { canMachinesMix, describeMachine, UNNAMED_MACHINE } from '../../../raft/model/machine-name.ts';
import type { TimerProblem } from '../../../raft/stats.ts';
import { type Finding, formatNodeNames } from '../finding.ts';
import { isRunning, listMemberNodes, type Observation, type ObservedNode } from '../observation.ts';

const TIMER_REMEDIES: Readonly<Record<TimerProblem['kind'], string>> = {
  broken: 'Deploy a corrected timer, or remove the bad value with a command. Until then, the timer does not fire.',
  overdue:
    'If the command is refused, fix that cause. Otherwise remove what is due with another command, or correct the command in a new version of the machine.',
  threw:
    'Check the state: changes made before the throw remain. Remove the cause with a command, or correct the command in a new version of the machine. The report clears when the timer next succeeds, or five minutes after the throw.',
};

/**
 * Reports members whose machines cannot work together. Blames those that differ from `membershipSource`: the leader,
 * or else the node with the newest configuration. Skips the nodes in `diagnosed`, which an earlier rule reported.
 */
export function findMismatchedMachines(
  observation: Observation,
  diagnosed: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const members = listMemberNodes(observation).filter((node) => isRunning(node) && !diagnosed.has(node));
  const machines = members.map(getMachine);
  if (machines.every((one) => machines.every((other) => canMachinesMix(one, other)))) return [];
  const nodes = members.filter((node) => getMachine(node) !== observation.membershipSource?.machine);
  const message = `The members run different state machines: ${describeMachines(members)}.`;
  const suggestion = 'Remove the nodes with the wrong state machine, and add new ones with the right one.';
  return [{ code: 'machines-differ', nodes, message, suggestions: [suggestion] }];
}

/** Reports a mix of unnamed and named machines. The mix is allowed, but only the user knows if they are the same. */
export function findUnnamedMachines(observation: Observation): readonly Finding[] {
  const members = listMemberNodes(observation).filter(
    (node) => isRunning(node) && canMachinesMix(getMachine(node), UNNAMED_MACHINE),
  );
  const nodes = members.filter((node) => getMachine(node) === UNNAMED_MACHINE);
  if (nodes.length === 0 || nodes.length === members.length) return [];
  const message = `The members may run different state machines: ${describeMachines(members)}.`;
  const suggestion = `Check that the program of ${formatNodeNames(nodes)} passes the same state machine to createServer.`;
  return [{ code: 'machine-unnamed', nodes, message, suggestions: [suggestion] }];
}

export function findFailingTimers({ leader, nodes }: Observation): readonly Finding[] {
  const problems = leader?.stats.timers?.problems ?? [];
  if (problems.length === 0) return [];
  const message = problems.map((problem) => problem.message.replace(/\s+/g, ' ').replace(/\.?$/, '.')).join(' ');
  const suggestions = [...new Set(problems.map(({ kind }) => TIMER_REMEDIES[kind]))];
  return [{ code: 'timer-fails', nodes: nodes.filter(({ report }) => report === leader), message, suggestions }];
}

function getMachine({ report }: ObservedNode): string {
  return report?.status.machine ?? UNNAMED_MACHINE;
}

function describeMachines(nodes: readonly ObservedNode[]): string {
  return [...new Set(nodes.map(getMachine))]
    .map((name) => `${describeMachine(name)} on ${formatNodeNames(nodes.filter((node) => getMachine(node) === name))}`)
    .join('; ');
}
