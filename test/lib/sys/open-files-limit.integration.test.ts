import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createProcessReport, readOpenFilesLimit } from '../../../src/lib/sys/platform/open-files-limit.ts';

it.runIf(process.platform === 'linux')('finds the limit of open files without a process report', () => {
  const reported = createProcessReport().userLimits?.open_files?.soft;
  using getReport = vi.spyOn(process.report, 'getReport');

  expect(readOpenFilesLimit()).toBe(reported);
  expect(getReport).not.toHaveBeenCalled();
});

it("looks up no name for the program's sockets in a report, and leaves its own reports as they were", async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  // A lookup would make it `localhost`.
  const localEndpoint = expect.objectContaining({ host: '127.0.0.1' });

  expect(createProcessReport()).toHaveProperty(
    'libuv',
    expect.arrayContaining([expect.objectContaining({ localEndpoint })]),
  );
  expect(process.report).toHaveProperty('excludeNetwork', false);
});
