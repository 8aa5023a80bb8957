import type { CallOptions } from '../client/client-types.ts';
import { ADVICE } from '../client/option-names.ts';
import { makeInterruptible } from '../lib/abort.ts';
import { readTimeoutMs } from '../lib/number-option.ts';
import { CALL_OPTIONS, checkCall } from '../lib/sys/known-options.ts';
import type { HandlerInput, UntypedDefinition } from '../machines/defined/definition.ts';
import { decodeResponse, encodeCall } from '../machines/defined/protocol.ts';
import type { LocalCaller } from './local-caller.ts';

/** The queries of a machine as streams of results. `timeoutMs` limits the wait for the first result, and for a waiting node. */
export type MachineWatches<Queries> = {
  readonly [Name in keyof Queries]-?: NonNullable<Queries[Name]> extends (...parameters: never) => infer Result
    ? undefined extends HandlerInput<Queries[Name]>
      ? (input?: HandlerInput<Queries[Name]>, options?: CallOptions) => AsyncGenerator<Result, void>
      : (input: HandlerInput<Queries[Name]>, options?: CallOptions) => AsyncGenerator<Result, void>
    : never;
};

export function createMachineWatches(
  { name: machine, queries = {} }: Pick<UntypedDefinition, 'name' | 'queries'>,
  caller: LocalCaller,
): MachineWatches<object> {
  return Object.fromEntries(
    Object.keys(queries).map((name) => [
      name,
      (...args: [input: unknown, options?: CallOptions]) => {
        checkCall(`watch.${name}`, args, 1, CALL_OPTIONS, `${ADVICE.machine} Read it with "for await".`);
        const [input, options] = args;
        return watchQuery(caller, encodeCall(machine, name, input), options);
      },
    ]),
  );
}

function watchQuery(caller: LocalCaller, query: Uint8Array, options?: CallOptions): AsyncGenerator<unknown, void> {
  const timeoutMs = readTimeoutMs('timeoutMs', options?.timeoutMs);
  const signals = options?.signal === undefined ? [] : [options.signal];
  return makeInterruptible((ended) => caller.watch(query, decodeResponse, [ended, ...signals], timeoutMs));
}
