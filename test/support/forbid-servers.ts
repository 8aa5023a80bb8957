// Vitest loads this file before each unit test file. It keeps them free of the ports and processes, with their
// deadlines, that make a test depend on its host.
import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';
import { Server, Socket } from 'node:net';
import { expect } from 'vitest';

function forbid(owner: object, ...methods: readonly string[]): void {
  for (const method of methods) {
    Reflect.set(owner, method, () => {
      const message = `This test calls ${method}(), so it belongs in a *.integration.test.ts file`;
      // The test must also fail if the code under test catches the error.
      expect.soft(method, message).toBeUndefined();
      throw new Error(message);
    });
  }
}

forbid(Server.prototype, 'listen');
forbid(Socket.prototype, 'connect');
// On other systems, raft itself runs programs such as ps, to learn what Linux has in /proc.
if (process.platform === 'linux') {
  forbid(childProcess.ChildProcess.prototype, 'spawn');
  forbid(childProcess, 'spawnSync', 'execSync', 'execFileSync');
  syncBuiltinESMExports();
}
