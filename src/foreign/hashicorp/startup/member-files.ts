// Checks whether a server with an intact log can join its cluster: its ID, its gossip keys and `peers.json`.

import type { CheckedLog, ServerFiles } from '../../../inspect/model/log-format.ts';
import { formatServerList, type Peer, type Program } from '../../../inspect/model/metadata.ts';
import { decodeUtf8 } from '../../../lib/bytes.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { type ServerDetails, suggestMoveAside, suggestPeersFile, suggestServerReplacement } from './advice.ts';
import { COMMANDS_BY_PROGRAM } from './operator-commands.ts';

const UUID_PATTERN = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** Matches 16, 24 or 32 bytes in base64. */
const GOSSIP_KEY_PATTERN = /^(?:[A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43}=)$/;

interface Member {
  readonly program: Program;
  readonly server: ServerDetails;
  readonly log: CheckedLog;
  readonly files: ServerFiles;
  readonly raftDirectory: string;
}

interface Finding {
  /** Why the server would not work, as the text after the program's name. */
  readonly failure?: string;
  readonly advice: readonly string[];
  /** The servers that replace those in the log at the next start. */
  readonly peers?: readonly Peer[];
}

/** Returns undefined if the file `node-id` is missing or does not hold a UUID. */
export async function readNodeId(raftDirectory: string, files: ServerFiles): Promise<string | undefined> {
  const text = (await readText(`${raftDirectory}/../node-id`, files))?.trim().toLowerCase();
  return text !== undefined && UUID_PATTERN.test(text) ? text : undefined;
}

export async function checkMemberFiles(member: Member): Promise<Finding> {
  if (member.program === 'Vault' && member.log.metadata.removed) {
    const advice = suggestServerReplacement('Vault', { ...member.server, isOnlyServer: false, listsOnlyItself: false });
    return { failure: 'would refuse to unseal: this server was removed from its cluster', advice };
  }
  const finding = checkNodeId(member) ?? (await checkKeyrings(member)) ?? (await checkPeersFile(member));
  return finding ?? checkMembership(member) ?? { advice: [] };
}

function checkNodeId({ program, server }: Member): Finding | undefined {
  const { id, isOnlyServer, servers = [], existingFileNames, dataDirectory } = server;
  if (program === 'Vault' || id !== undefined || dataDirectory === undefined) return undefined;
  const hasFile = existingFileNames.includes('node-id');
  // Without `serf`, this is a copy of the log. Consul may have its ID in its configuration. In a larger cluster, the
  // leader adds the server under its new ID.
  if (!hasFile && !(existingFileNames.includes('serf') && program === 'Nomad' && isOnlyServer)) return undefined;
  const failure = hasFile
    ? 'would not start, because node-id does not hold a UUID'
    : 'would get a new ID and never become leader, because node-id is missing';
  const ownId = isOnlyServer ? servers[0]?.id : undefined;
  const advice =
    ownId === undefined
      ? ['Move node-id aside. The leader then adds the server under a new ID:', suggestMove(program, 'node-id', server)]
      : ['Restore the ID in node-id. Nothing is lost:', `  echo ${quoteShellArg(ownId)} > ${dataDirectory}/node-id`];
  return { failure, advice };
}

async function checkKeyrings({ program, server, files, raftDirectory }: Member): Promise<Finding | undefined> {
  for (const path of COMMANDS_BY_PROGRAM[program].keyringPaths) {
    const text = await readText(`${raftDirectory}/../${path}`, files);
    const keys = tryParseJson(text);
    if (text === undefined || (Array.isArray(keys) && keys.length > 0 && keys.every(isGossipKey))) continue;
    const advice = [
      `Move the file aside. ${program} then uses the key in its configuration. If the key was rotated, copy the file from another server:`,
      suggestMove(program, path, server),
    ];
    return { failure: `would not start, because ${path} is not a list of gossip keys`, advice };
  }
  return undefined;
}

function isGossipKey(key: unknown): boolean {
  return typeof key === 'string' && GOSSIP_KEY_PATTERN.test(key);
}

async function checkPeersFile({ program, server, files, raftDirectory }: Member): Promise<Finding | undefined> {
  const text = await readText(`${raftDirectory}/peers.json`, files);
  // Without `peers.info`, Consul and Nomad delete `peers.json` unread.
  const isIgnored = program !== 'Vault' && !(await files.list(raftDirectory)).includes('peers.info');
  if (text === undefined || isIgnored) return undefined;
  const peers = parsePeers(text);
  const advice = [
    'To cancel the recovery and keep the previous servers, move the file aside:',
    suggestMove(program, 'raft/peers.json', server),
  ];
  if (peers === undefined)
    return { failure: 'would not start, because raft/peers.json is not a valid list of servers', advice };
  if (server.id !== undefined && !peers.some(({ id }) => id === server.id))
    return { failure: `would run outside its cluster, because raft/peers.json lacks its ID ${server.id}`, advice };
  const warning = `raft/peers.json is pending. The next start empties the log and sets the servers to ${formatServerList(peers)}. During a recovery, this is expected.`;
  return { advice: [warning, ...advice], peers };
}

/** Returns undefined unless the IDs and addresses are present and unique, and at least one server is a voter. */
function parsePeers(text: string): readonly Peer[] | undefined {
  // Go stops at the end of the list, and matches the names of fields in any case.
  const list = tryParseJson(text.slice(0, text.lastIndexOf(']') + 1));
  const peers = (Array.isArray(list) ? list : []).map((peer) =>
    Object.fromEntries(Object.entries(Object(peer)).map(([name, value]) => [name.toLowerCase(), value])),
  );
  const isUnique = (name: string) =>
    new Set(peers.map((peer) => peer[name]).filter((value) => typeof value === 'string' && value !== '')).size ===
    peers.length;
  const isValid = isUnique('id') && isUnique('address') && peers.some((peer) => peer.non_voter !== true);
  return isValid ? peers.map(({ id, address }) => ({ id: String(id), address: String(address) })) : undefined;
}

function checkMembership({ program, server }: Member): Finding | undefined {
  const { id, servers = [] } = server;
  // Before version 3 of the Raft protocol, a server's ID was its address.
  const mayBeListed = servers.some((peer) => peer.id === id || peer.id === peer.address);
  if (id === undefined || servers.length === 0 || mayBeListed) return undefined;
  const address = servers.length === 1 ? /^.+:\d+$/.exec(servers[0]?.address ?? '')?.[0] : undefined;
  return {
    failure: `would run outside its cluster until a leader adds it: its ID ${id} is not among ${formatServerList(servers)}`,
    advice: [
      `If it was removed and the others are running, start ${program} and let it join them.`,
      `If it was recovered with a wrong ID and no other server is running, make it the only one. With ${program} stopped:`,
      `  ${suggestPeersFile(program, server, address === undefined ? { id } : { id, address })}`,
    ],
  };
}

function suggestMove(program: Program, path: string, server: ServerDetails): string {
  return `  ${suggestMoveAside(program, [path], server).command}   # with ${program} stopped`;
}

export function readText(path: string, files: ServerFiles): Promise<string | undefined> {
  return files.read(path, function* (fileBytes) {
    return decodeUtf8(yield { position: 0, length: fileBytes });
  });
}
