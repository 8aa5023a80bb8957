import { type HttpGet, identifyProgram } from '../../client/node-probe.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';

/** What Consul, Nomad or Vault says about itself without a token, and its own commands that show more. */
export interface OtherProgram {
  readonly sentence: string;
  readonly commands: readonly string[];
}

/** Its name may come from `get`, which accepts any certificate. Its state comes only from `getTrusted`. */
export async function otherProgramAt(
  url: string,
  get: HttpGet,
  getTrusted: HttpGet,
): Promise<OtherProgram | undefined> {
  const name = await identifyProgram(get);
  if (name === undefined || name === 'etcd') return undefined;
  const address = quoteShellArg(url);
  const says = (state: string, ...commands: string[]) => ({
    sentence: `${name} at ${url} ${state}.`,
    commands,
  });
  const first = await getTrusted(name === 'Vault' ? '/v1/sys/seal-status' : '/v1/status/leader');
  const json = first.type === 'answered' ? tryParseJsonBytes(first.body) : undefined;
  const failure = first.type === 'failed' ? `is in an unknown state: ${first.reason}` : undefined;
  if (name !== 'Vault') {
    // Even with -stale, Consul lists no peers if it has had no leader since its start.
    const consul = json === '' ? 'members' : 'operator raft list-peers -stale';
    const nomad = name === 'Consul' ? [] : [`nomad operator raft list-peers -stale -address=${address}`];
    return says(failure ?? leaderWords(json), `consul ${consul} -http-addr=${address}`, ...nomad);
  }
  const vault = (command: string) => `vault ${command} -address=${address}`;
  if (failure !== undefined) return says(failure, vault('status'));
  if (getField(json, 'initialized') === false) return says('is not initialized', vault('status'));
  if (getField(json, 'sealed') === true)
    return says('is sealed', vault(getField(json, 'type') === 'shamir' ? 'operator unseal' : 'status'));
  if (getField(json, 'storage_type') !== 'raft')
    return says('does not report Raft as its storage', vault('status'));
  const second = await getTrusted('/v1/sys/leader');
  const leader =
    second.type === 'answered' ? getField(tryParseJsonBytes(second.body), 'leader_address') : undefined;
  return leader
    ? says(
        leaderWords(leader),
        `${vault('operator raft list-peers')}   # needs a token, and a leader that runs`,
      )
    : says(leaderWords(leader), vault('status'));
}

/** A server may still name a leader that is gone. */
function leaderWords(leader: unknown): string {
  if (leader === '') return 'knows no leader';
  const isAddress = typeof leader === 'string' && /^[!-~]+$/.test(leader);
  return isAddress ? `names ${leader} as its last known leader` : 'does not tell who leads';
}
