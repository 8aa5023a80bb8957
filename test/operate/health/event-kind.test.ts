import { expect, it } from 'vitest';
import { classifyEvent, type EventKind, getEventKey } from '../../../src/operate/health/event-kind.ts';
import type { ClusterEvent } from '../../../src/operate/health/overview.ts';

const EVENT: ClusterEvent = { atMs: 1, node: 'node1', type: 'role', message: '' };

it.each<[EventKind, Partial<ClusterEvent>]>([
  ['elected', { term: 2 }],
  ['transferred', { isTransfer: true }],
  ['leaderless', {}],
  ['failed', { type: 'answers', state: 'stopped' }],
  ['failed', { type: 'answers' }],
  ['recovered', { type: 'answers', state: 'running' }],
  ['stalled', { type: 'slow', pausedMs: 900 }],
  ['slow-disk', { type: 'slow' }],
  ['reconnected', { type: 'other', node: '' }],
])('recognizes the kind %s, however the event is worded', (kind, fields) => {
  const event = { ...EVENT, ...fields };
  expect(classifyEvent(event)).toBe(kind);
  expect(getEventKey({ ...event, message: 'reworded' })).toBe(getEventKey(event));
});

it.each<[Partial<ClusterEvent>, Partial<ClusterEvent>]>([
  [{ term: 2 }, { term: 3 }],
  [{ type: 'slow' }, { pausedMs: 900 }],
  [{ type: 'answers', state: 'silent' }, { state: 'stopped' }],
  [{ type: 'fault' }, { message: 'node2 is killed' }],
])('keeps %j apart from a simultaneous event with %j', (fields, change) => {
  expect(getEventKey({ ...EVENT, ...fields, ...change })).not.toBe(getEventKey({ ...EVENT, ...fields }));
});
