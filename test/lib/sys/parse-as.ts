import { join } from 'node:path';
import type { Command } from '@oclif/core/command';

export async function parseAs(file: string, name: string, text: string): Promise<unknown> {
  const path = join(import.meta.dirname, `../../../src/commands/${file}.ts`);
  const exported: Partial<Command.Class>[] = Object.values(await import(path));
  const { args, flags } = exported.find((each) => each.flags !== undefined) ?? {};
  const input = args?.[name] ?? flags?.[name];
  return input?.parse(text as never, {} as never, input as never);
}
