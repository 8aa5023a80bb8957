import { expect, it } from 'vitest';
import { Operator } from './operator.ts';
import { breakWorld } from './world.ts';

const INCIDENTS = {
  'local-node-killed': [true, 'kill.2'],
  'local-disk-wiped': [true, 'wipe.2'],
  'local-two-disks-unmounted': [true, 'kill.3 unmount.12'],
  'local-two-logs-damaged': [true, 'kill.123 flip-log.23'],
  'local-majority-lost': [true, 'kill.123 wipe.23'],
  'local-directories-swapped': [true, 'kill.123 swap.2'],
  'local-majority-rolled-back': [true, 'kill.123 flip-state.1 hidden-copy.23'],
  'local-diverged-node-damaged': [true, 'diverge.2 flip-state.2'],
  'local-node-removed': [true, 'remove.3'],
  'host-two-logs-damaged': [false, 'flip-log.23'],
  'host-dead': [false, 'die.3'],
  'host-majority-dead': [false, 'die.23'],
  'host-returns-after-recovery': [false, 'recover.1 start.2'],
  'host-old-cluster-revived': [false, 'recover.1 start.23'],
} as const;

it.each(Object.entries(INCIDENTS))('%s reads as recorded', async (name, [isLocal, incident]) => {
  const operator = new Operator(breakWorld(isLocal, 3, incident));
  operator.work();
  await expect(operator.transcript).toMatchFileSnapshot(`transcripts/${name}.txt`);
});
