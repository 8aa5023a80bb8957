import type { Commands } from '../operator-commands.ts';

export const NOMAD: Commands = {
  program: 'Nomad',
  state: ['raft'],
  idIs: 'its id is in the file server/node-id in its data directory',
  port: 4647,
  removePeer: (id) =>
    `nomad operator raft list-peers | grep -q ${id} && nomad operator raft remove-peer -peer-id=${id}`,
  afterStart: ['# The leader adds it within a minute.'],
  restoreFile: (path) => `nomad operator snapshot restore ${path}`,
  restore: (backup) => [
    `nomad operator snapshot restore ${backup}   # with ACLs, it needs a new token: nomad acl bootstrap`,
  ],
};
