// Only this folder may ask which system it runs on. Any system other than these two is treated like macOS.

export function isLinux(): boolean {
  return process.platform === 'linux';
}

export function isWindows(): boolean {
  return process.platform === 'win32';
}
