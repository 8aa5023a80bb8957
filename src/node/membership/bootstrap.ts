// The first step of a node with `--auto-join`, or with an empty directory and several `--peers`
// (docs/internals/decisions/0028-auto-join.md).

import { assert } from '../../lib/assert.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { LOG_DIRECTORY, NODE_FILE } from '../../raft/storage/layout.ts';
import { toClusterId } from '../cluster-id.ts';
import { openDataDirectory } from '../data-directory.ts';
import type { Life } from '../open-node.ts';
import type { WaitingNode } from '../waiting-node.ts';
import { eraseToken, hasUnusedToken, loadToken, requireBlankVolume, saveRoster } from './bootstrap-token.ts';
import { decideBootstrap, formatOffer, joinsAutomatically, type Seeds } from './decide.ts';
import { fetchAnswers } from './survey.ts';

const POLL_MS_MIN = 25;
const POLL_MS_MAX = 250;

/** Nodes that start together find each other within this time. By default, `startNode` logs only warnings. */
const WARNING_DELAY_MS = 5_000;

/** Lets an empty volume take part in a bootstrap. One that is still `empty` afterwards has to join a cluster. */
export async function bootstrapIfEmpty(
  life: Life,
  seeds: Seeds,
  node: WaitingNode,
): Promise<'has-data' | 'empty' | 'stopped'> {
  const { disk, signal } = life;
  if (!(await hasData(disk))) await waitToBootstrap(life, seeds, node);
  if (signal.aborted) return 'stopped';
  // Erase the token after `node.json` is written, but before the first vote. A restart repeats this after a crash.
  node.setOffer(undefined);
  await eraseToken(disk);
  assert(!(await hasUnusedToken(disk)), 'A volume that may vote still has its bootstrap token');
  return (await hasData(disk)) ? 'has-data' : 'empty';
}

async function hasData(disk: Disk): Promise<boolean> {
  const nodeFile = await disk.open(NODE_FILE, { create: false });
  await nodeFile?.close();
  return nodeFile !== undefined || (await disk.list(LOG_DIRECTORY)).length > 0;
}

/** Returns once the volume is initialized as that of an initial member, or is known never to become one. */
async function waitToBootstrap(life: Life, seeds: Seeds, node: WaitingNode): Promise<void> {
  const { disk, lock, tls, signal, waitReason } = life;
  const { id, name, clusterId: chosenId, dataDir: directory, logger } = life.options;
  await requireBlankVolume(directory, /* allowsOtherFiles */ !joinsAutomatically(life.seeds));
  const token = await loadToken(disk);
  if (token === undefined) return;
  const self = { id, peers: seeds.peers, chosenId, token };
  node.setOffer(formatOffer(self));
  life.onWaiting?.(waitReason);
  const warnAtMs = performance.now() + WARNING_DELAY_MS;
  let previousRoster: string | undefined;
  for (let pollMs = POLL_MS_MIN; !signal.aborted; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    const decision = decideBootstrap(self, await fetchAnswers(seeds, tls?.credentials));
    if (decision.type === 'cluster-exists') return;
    if (decision.type === 'wait') {
      waitReason.report(decision.reason, performance.now() < warnAtMs ? 'info' : 'warn', decision.advice);
      await sleep(pollMs, signal);
      continue;
    }
    // Answers arrive at different times. Only a second survey shows that all tokens were unused at the same moment.
    const { roster } = decision;
    const isConfirmed = roster === previousRoster;
    previousRoster = roster;
    if (!isConfirmed) continue;
    const clusterId = toClusterId(roster, chosenId);
    await lock.requireHeld();
    assert(await hasUnusedToken(disk), 'A volume takes part in a bootstrap without an unused token');
    if (roster !== clusterId) await saveRoster(disk, roster);
    const newDirectory = { disk, directory, id, name, clusterId, blankDirectory: 'initialize' } as const;
    await (await openDataDirectory(newDirectory, seeds.peers)).store.close();
    return logger.info(`bootstrapped as an initial member of cluster ${clusterId}`);
  }
}
