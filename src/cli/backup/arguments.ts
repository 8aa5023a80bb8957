import { existsSync } from 'node:fs';
import * as Args from '@oclif/core/args';
import { schemeWith } from '../../lib/node-url.ts';
import { type ServerFlags, tlsVariable } from '../cluster-flags.ts';
import { parseDirectory, parseNodeUrls } from '../values.ts';

export const backupArgument = {
  backup: Args.string({
    description: 'The directory of the backup.',
    required: true,
    ignoreStdin: true,
    parse: async (text) => parseDirectory(text),
  }),
};

/** A cluster by its directory or by addresses, which have a colon. */
export function clusterNamed(text: string, tls: ServerFlags['tls']): ServerFlags {
  if (existsSync(text) || !text.includes(':')) return { dir: parseDirectory(text), tls };
  return { server: parseNodeUrls(text, schemeWith(tls ?? tlsVariable())), tls };
}
