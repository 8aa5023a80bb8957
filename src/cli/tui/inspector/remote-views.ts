// Runs the inspector on the members of a cluster that is reached by its addresses.

import { requirePresent } from '../../../lib/assert.ts';
import type { MirroredMember } from '../../../operate/staging/mirrored-member.ts';
import type { ServerFlags } from '../../cluster/cluster-flags.ts';
import { FollowedNode } from '../../log/followed-node.ts';
import { LiveLog } from '../../log/live-log.ts';
import { createRemoteTable, locateMemberLog, openMemberLogs } from '../../log/member-logs.ts';
import { fetchMemberState } from '../../log/node-state.ts';
import { type InspectorExit, runInspector } from './run-inspector.ts';
import { runTable, type ViewOptions } from './table/run-table.ts';

interface OpeningOptions {
  /** Cancels the view until it opens. */
  readonly signal?: AbortSignal;
  /** Called before the view takes over the terminal. */
  readonly onOpen?: () => void;
}

/** Shows the named members, or all. If one is named, it shows that log alone. */
export async function inspectMembers(
  flags: ServerFlags,
  names: readonly string[],
  { signal, onOpen, ...viewOptions }: ViewOptions & OpeningOptions,
): Promise<InspectorExit> {
  const options = { ...viewOptions, quitsOnEscape: onOpen !== undefined };
  // The entry of an event is usually recent, so the newest entries are fetched first.
  const firstShownIndex = options.isFollowing || options.startAt !== undefined ? Infinity : 1;
  using cluster = await openMemberLogs(flags, names, (each) => each.follow(firstShownIndex), signal);
  signal?.throwIfAborted();
  onOpen?.();
  const inspectOne = async (chosen: MirroredMember | undefined, view: ViewOptions) => {
    const member = requirePresent(chosen, 'the selected member');
    const node = new FollowedNode(member.name, (stop) => fetchMemberState(cluster.target, member.id, stop));
    const live = new LiveLog(member, node);
    const sourceFlags = { server: flags.server?.join(','), tls: flags.tls?.join(',') };
    const log = await locateMemberLog(member);
    return await runInspector({ ...log, ...view, live, sourceFlags, memberNames: cluster.names });
  };
  if (names.length === 1) return await inspectOne(cluster.members[0], options);
  const { table, shown } = await createRemoteTable(cluster);
  return await runTable(table, { ...options, inspectColumn: (column, view) => inspectOne(shown[column], view) });
}
