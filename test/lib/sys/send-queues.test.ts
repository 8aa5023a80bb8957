import { expect, it } from 'vitest';
import { parseSendQueues } from '../../../src/lib/sys/platform/send-queues.ts';

const SOCKET = { localPort: 7600, remotePort: 40000 };
const formatRow = (position: number, remoteHost: string) =>
  `  ${position}: 0100007F:1DB0 ${remoteHost}:9C40 01 00001000:00000000 04:00000014 00000000     0        0 81 2\n`;

it('counts a row once if the kernel repeats it, so that a stalled reader does not seem to make progress', () => {
  expect(parseSendQueues(formatRow(26, '0100007F') + formatRow(27, '0100007F'))(SOCKET)).toBe(4096);
});

it('adds up the queues of two hosts that connect from the same port', () => {
  expect(parseSendQueues(formatRow(26, '0100007F') + formatRow(27, '0200007F'))(SOCKET)).toBe(8192);
});
