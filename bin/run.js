#!/usr/bin/env node
const [major, minor] = process.versions.node.split('.').map(Number);
if (major < 20 || (major === 20 && minor < 19)) {
  process.stderr.write(`raft needs Node 20.19 or newer. This is Node ${process.versions.node}.\n`);
  process.exit(1);
}
const environment = { ...process.env };
// Before anything is imported: React's development build keeps a record of every render, and oclif looks up the user's home
// and shell, which fails for a user id that is not in the user database (`docker run --user 12345`, OpenShift).
process.env.NODE_ENV = 'production';
process.env.HOME ??= '/';
process.env.SHELL ??= '/bin/sh';
const { replaceSharedStreams } = await import('../dist/cli/io/standard-streams.js');
replaceSharedStreams();
const { main } = await import('../dist/cli/main.js');
await main(process.argv.slice(2), { root: new URL('..', import.meta.url), environment });
