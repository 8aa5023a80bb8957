import type { Command } from '@oclif/core/command';
import * as Flags from '@oclif/core/flags';
import { CLIENT_TIMEOUT_MS, LEASE_TTL_MS_MIN } from '../../lib/limits.ts';
import type { Scheme } from '../../lib/node-url.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { getTlsVariable } from '../cluster/cluster-flags.ts';
import { parseLongTime, parseSeconds } from './duration.ts';
import { parseSize } from './size.ts';
import { parseDirectory, parseNodeUrls, parseTlsFiles, parseWholeNumber } from './values.ts';

export const wholeNumber = Flags.custom<number, { readonly min: number; readonly max: number }>({
  parse: async (text, _context, { min, max }) => parseWholeNumber(text, { min, max }),
});

/** A size, parsed to bytes. */
export const size = Flags.custom<number, { readonly min: number; readonly max: number }>({
  helpValue: 'SIZE',
  parse: async (text, _context, { min, max }) => parseSize(text, { min, max }),
});

/** A directory to read or to create. */
export const directory = Flags.custom<string>({
  helpValue: 'DIR',
  parse: async (text) => parseDirectory(text),
});

export const dirFlags = {
  dir: directory({ description: `Cluster directory. Default: ./${DEFAULT_CLUSTER_DIR}.` }),
};

/** A duration, parsed to milliseconds. */
export const seconds = Flags.custom<number>({
  helpValue: 'SECONDS',
  parse: async (text) => parseSeconds(text),
});

/** A duration of up to a year, parsed to milliseconds. */
export const longTime = Flags.custom<number>({
  helpValue: 'TIME',
  parse: async (text) => parseLongTime(text),
});

/** The same for the time of a lease. */
export const leaseTime = Flags.custom<number>({
  helpValue: 'TIME',
  parse: async (text) => parseLongTime(text, LEASE_TTL_MS_MIN),
});

export const timeoutFlags = {
  timeout: seconds({ description: `Give up after this many seconds. Default: ${CLIENT_TIMEOUT_MS / 1000}.` }),
};

/** A certificate in one PEM file, as `raft tls issue` creates it, or in several: `tls.key,tls.crt,ca.crt`. */
export function tlsFlag(description: string) {
  return Flags.custom<readonly string[]>({
    description,
    helpValue: 'FILE',
    parse: async (text) => parseTlsFiles(text),
  })();
}

/**
 * The scheme of an address that is given without one. oclif parses each flag by itself, so this looks for --tls, or
 * the --cacert of etcd, in the command line.
 */
export function schemeIn({ argv }: Pick<Command, 'argv'>): Scheme {
  return argv.some((word) => /^--(tls|cacert)(=|$)/.test(word)) ? 'https' : 'http';
}

/** The flags that find a cluster. */
export const serverFlags = {
  ...dirFlags,
  server: Flags.custom<readonly string[]>({
    description: 'Addresses of nodes, instead of --dir. Default: $RAFT_SERVER.',
    helpValue: 'URL[,URL]',
    parse: async (text, command) =>
      parseNodeUrls(text, getTlsVariable() === undefined ? schemeIn(command) : 'https'),
  })(),
  tls: tlsFlag('Certificate for nodes with TLS. Default: $RAFT_TLS, or that of the cluster directory.'),
};
