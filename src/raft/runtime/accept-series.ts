import { type RaftError, toRaftError } from '../../lib/errors.ts';
import type { MachineService } from '../built-in-machine.ts';
import type { SessionMachine } from '../machine/sessions.ts';
import type { ClientCommand, RequestOptions } from '../service.ts';
import { checkCommand } from './checks.ts';
import type { ClusterLevel } from './cluster-level.ts';

export interface AcceptedSeries {
  readonly accepted: readonly ClientCommand[];
  /** Why the command after these cannot be applied; undefined if all can. */
  readonly refusal?: RaftError;
}

/** Checks commands that are to be applied in their order, up to the first that is refused. */
export async function acceptSeries(
  commands: readonly ClientCommand[],
  options: RequestOptions,
  {
    machine,
    clusterLevel,
    machineService,
  }: {
    readonly machine: Pick<SessionMachine, 'correctCommand'>;
    readonly clusterLevel: Pick<ClusterLevel, 'suffices' | 'require'>;
    readonly machineService: Pick<MachineService, 'needsScreening' | 'screen'>;
  },
): Promise<AcceptedSeries> {
  const accepted: ClientCommand[] = [];
  try {
    for (const { command: given, place } of commands) {
      checkCommand(given, place);
      let command = machine.correctCommand(given, options.forwarded !== true);
      if (!clusterLevel.suffices(command)) await clusterLevel.require(command, options);
      if (options.lacksAdmin === true && machineService.needsScreening(command))
        command = await machineService.screen(command, options);
      accepted.push({ command, place, caller: options.caller });
    }
  } catch (error) {
    return { accepted, refusal: toRaftError(error) };
  }
  return { accepted };
}
