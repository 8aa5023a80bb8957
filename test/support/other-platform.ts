import { onTestFinished } from 'vitest';

type Platform = 'darwin' | 'win32';

/** Changes `process.platform` until the test finishes. */
export function stubPlatform(value: Platform): void {
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value });
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }));
}

const HIDE_LINUX_FILES = String.raw`
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  const hide = (path) => (/^\/(proc|dev\/fd)\b/.test(path) ? '/no' + path : path);
  for (const api of [fs, fs.promises])
    for (const [name, real] of Object.entries(api))
      if (/^(open|readFile|readdir|readlink|stat|exists)(Sync)?$/.test(name))
        api[name] = (path, ...rest) => real(hide(path), ...rest);
  syncBuiltinESMExports();`;

const TERMINATE_ON_ANY_SIGNAL = `
  const { kill } = process;
  process.kill = (pid, signal) => kill(pid, signal === 0 ? 0 : 'SIGKILL');`;

/** Returns the environment of a simulated system. A named pipe becomes a socket in the working directory. */
export function simulatePlatform(platform: Platform): { readonly NODE_OPTIONS: string } {
  const script = `${HIDE_LINUX_FILES}
    Object.defineProperty(process, 'platform', { value: '${platform}' });
    ${platform === 'win32' ? TERMINATE_ON_ANY_SIGNAL : ''}`;
  return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(script)}` };
}
