import type { Commands } from '../operator-commands.ts';

export const CONSUL: Commands = {
  program: 'Consul',
  state: ['raft'],
  idIs: 'its id is in the file node-id in its data directory',
  port: 8300,
  removePeer: (id) =>
    `consul operator raft list-peers | grep -q ${id} && consul operator raft remove-peer -id=${id}`,
  afterStart: ['# The leader adds it within a minute.'],
  restoreFile: (path) => `consul snapshot restore ${path}`,
  restore: (backup) => [
    `consul snapshot restore ${backup}   # with ACLs, it needs a new token: consul acl bootstrap`,
  ],
};
