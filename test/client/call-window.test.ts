import { beforeEach, expect, it, vi } from 'vitest';
import { CallWindow, Slot } from '../../src/client/call-window.ts';
import { Deadline } from '../../src/client/deadline.ts';
import { READ_WINDOW_BYTES_MAX, COMMAND_WINDOW_BYTES_MAX as WINDOW } from '../../src/lib/limits.ts';

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

function start(window: CallWindow, bytes: number, timeoutMs = 5_000): Slot {
  const slot = new Slot(bytes, new Deadline(timeoutMs, undefined));
  if (!window.tryEnter(slot)) void window.wait(slot).then((isIn) => isIn || window.leave(slot));
  return slot;
}

function answer(window: CallWindow, slot: Slot, responseBytes = 0): void {
  window.recordAnswer(slot, responseBytes);
  window.leave(slot);
}

const isAdmitted = (slot: Slot) => slot.admittedAtMs !== undefined;

it('admits calls in order, and one of any size', () => {
  const window = new CallWindow('commands');
  const [first, huge, small] = [start(window, 1), start(window, 2 * WINDOW), start(window, 1)];
  expect([first, huge, small].map(isAdmitted)).toEqual([true, false, false]);
  expect(window.tryEnter(first)).toBe(true);
  answer(window, first);
  expect([huge, small].map(isAdmitted)).toEqual([true, false]);
  answer(window, huge);
  expect(isAdmitted(small)).toBe(true);
});

it('a call that times out makes way for those behind it', async () => {
  const window = new CallWindow('commands');
  const slots = [start(window, 1), start(window, WINDOW, 100), start(window, 1)];
  await vi.advanceTimersByTimeAsync(100);
  expect(slots.map(isAdmitted)).toEqual([true, false, true]);
});

it.each([
  ['small', 10, 0, 872],
  ['large', READ_WINDOW_BYTES_MAX / 8, 0, 11],
  ['slow', 10, 2_000, 128],
])('sizes the window of reads by their %s answers', (_, bytes, delayMs, count) => {
  const window = new CallWindow('reads');
  const slots = Array.from({ length: 1_000 }, () => start(window, 10, 60_000));
  const first = slots.filter(isAdmitted);
  expect(first).toHaveLength(128);
  vi.advanceTimersByTime(delayMs);
  for (const slot of first) answer(window, slot, bytes);
  expect(slots.slice(first.length).filter(isAdmitted)).toHaveLength(count);
});

it('a call that is unlikely to finish goes last, but is not refused', () => {
  const window = new CallWindow('commands');
  const [first, hurried, patient] = [start(window, WINDOW), start(window, 1, 1_100), start(window, 1)];
  vi.advanceTimersByTime(1_000);
  answer(window, first);
  expect([hurried, patient].map(isAdmitted)).toEqual([false, true]);
  window.leave(patient);
  expect(isAdmitted(hurried)).toBe(true);
});

it('calls that looked late during a pause get their place back', () => {
  const window = new CallWindow('commands');
  const [first, old] = [start(window, WINDOW), start(window, WINDOW)];
  vi.advanceTimersByTime(2_200);
  const [newer, newest] = [start(window, WINDOW), start(window, WINDOW)];
  answer(window, first);
  answer(window, newer);
  expect([old, newest].map(isAdmitted)).toEqual([true, false]);
});

it('one large answer does not close the window', () => {
  const window = new CallWindow('reads');
  answer(window, start(window, 10), 1_000_000);
  expect(Array.from({ length: 64 }, () => start(window, 10)).every(isAdmitted)).toBe(true);
});
