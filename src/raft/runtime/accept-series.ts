import { type RaftError, toRaftError } from '../../lib/errors.ts';
import type { MachineService } from '../built-in-machine.ts';
import type { SessionMachine } from '../machine/sessions.ts';
import type { ClientCommand, RequestOptions } from '../service.ts';
import { validateClientCommand } from './checks.ts';
import type { ClusterLevel } from './cluster-level.ts';

export interface AcceptedSeries {
  readonly accepted: readonly ClientCommand[];
  /** Why the first command after `accepted` was rejected; undefined if all were accepted. */
  readonly refusal?: RaftError;
}

/** Validates and normalizes a series of commands in order, stopping at the first one that is rejected. */
export async function validateSeries(
  commands: readonly ClientCommand[],
  options: RequestOptions,
  {
    machine,
    clusterLevel,
    machineService,
  }: {
    readonly machine: Pick<SessionMachine, 'correctCommand'>;
    readonly clusterLevel: Pick<ClusterLevel, 'supportsCommand' | 'requireSupport'>;
    readonly machineService: Pick<MachineService, 'needsScreening' | 'screen'>;
  },
): Promise<AcceptedSeries> {
  const accepted: ClientCommand[] = [];
  try {
    for (const { command: rawCommand, place } of commands) {
      validateClientCommand(rawCommand, place);
      let command = machine.correctCommand(rawCommand, options.forwarded !== true);
      if (!clusterLevel.supportsCommand(command)) await clusterLevel.requireSupport(command, options);
      if (options.lacksAdmin === true && machineService.needsScreening(command))
        command = await machineService.screen(command, options);
      accepted.push({ command, place, caller: options.caller });
    }
  } catch (error) {
    return { accepted, refusal: toRaftError(error) };
  }
  return { accepted };
}
