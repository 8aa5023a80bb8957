import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { Member } from './observation.ts';

/** How `etcdctl` is to reach the members, as the user has said it. */
export interface EtcdctlOptions {
  /** Names without dashes, such as `cacert`, and their values. */
  readonly flags: Readonly<Record<string, string>>;
  /** Names whose variables are set, such as `endpoints` for ETCDCTL_ENDPOINTS. */
  readonly variables: readonly string[];
}

/** A command that can be pasted. `etcdctl` ends if a flag and its variable are both there, so a variable is replaced. */
export function etcdctlCommand(
  { flags, variables }: EtcdctlOptions,
  members: readonly Member[],
  command: string,
): string {
  const endpoints = members.map(endpointOf).join(',');
  const all = Object.entries({ endpoints, ...flags }).filter(([, value]) => value !== '');
  const replaced = all.filter(([name]) => variables.includes(name));
  const given = all.filter(([name]) => !variables.includes(name));
  return [
    ...replaced.map(([name, value]) => `${variableOf(name)}=${quoteShellArg(value)}`),
    'etcdctl',
    ...given.map(([name, value]) => `--${name}=${quoteShellArg(value)}`),
    command,
  ].join(' ');
}

/** For a cluster that has refused this client. `etcdctl` asks for the password. ETCDCTL_USER was not tried, so it stays. */
export function asRoot(options: EtcdctlOptions): EtcdctlOptions {
  return options.variables.includes('user')
    ? options
    : { ...options, flags: { ...options.flags, user: 'root' } };
}

function variableOf(name: string): string {
  return `ETCDCTL_${name.toUpperCase().replaceAll('-', '_')}`;
}

/** With `--listen-client-http-urls`, a member answers HTTP at another port of its machine than `etcdctl`. */
function endpointOf({ url, clientUrls }: Member): string {
  if (clientUrls.includes(url)) return url;
  return clientUrls.find((each) => new URL(each).hostname === new URL(url).hostname) ?? url;
}
