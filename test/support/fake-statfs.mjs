// A preload that overrides the fields of `statfs` with those of the JSON file $FAKE_STATFS.

import fs from 'node:fs';

const { statfs } = fs;

fs.statfs = (path, done) =>
  statfs(path, (error, stats) => done(error, { ...stats, ...JSON.parse(fs.readFileSync(process.env.FAKE_STATFS)) }));
