import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { EtcdMember } from './observation.ts';

/** The user's connection settings, to be repeated in suggested `etcdctl` commands. */
export interface EtcdctlOptions {
  /** Flag values by name without the dashes, such as `cacert`. */
  readonly flags: Readonly<Record<string, string>>;
  /** Names of the flags that are set through the environment, such as `endpoints` for `ETCDCTL_ENDPOINTS`. */
  readonly flagsFromEnvironment: readonly string[];
}

/** Writes settings from the environment as variables, because `etcdctl` fails if a flag repeats a set variable. */
export function formatEtcdctlCommand(
  { flags, flagsFromEnvironment }: EtcdctlOptions,
  members: readonly EtcdMember[],
  command: string,
): string {
  const endpoints = members.map(getGrpcEndpoint).join(',');
  const settings = Object.entries({ endpoints, ...flags }).filter(([, value]) => value !== '');
  const asVariables = settings.filter(([name]) => flagsFromEnvironment.includes(name));
  const asFlags = settings.filter(([name]) => !flagsFromEnvironment.includes(name));
  return [
    ...asVariables.map(([name, value]) => `ETCDCTL_${name.toUpperCase().replaceAll('-', '_')}=${quoteShellArg(value)}`),
    'etcdctl',
    ...asFlags.map(([name, value]) => `--${name}=${quoteShellArg(value)}`),
    command,
  ].join(' ');
}

/**
 * Makes the suggested commands log in as root; `etcdctl` prompts for the password. Changes nothing if `ETCDCTL_USER`
 * is set: our own requests do not log in as that user, so their rejection does not show that the user lacks rights.
 */
export function addRootUser(options: EtcdctlOptions): EtcdctlOptions {
  return options.flagsFromEnvironment.includes('user')
    ? options
    : { ...options, flags: { ...options.flags, user: 'root' } };
}

/** The gRPC URL can differ from the polled one: `--listen-client-http-urls` moves HTTP to another port. */
function getGrpcEndpoint({ url, clientUrls }: EtcdMember): string {
  if (clientUrls.includes(url)) return url;
  return clientUrls.find((each) => new URL(each).hostname === new URL(url).hostname) ?? url;
}
