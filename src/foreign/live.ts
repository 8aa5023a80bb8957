// The door for `raft status` and `raft top`. The code that polls an etcd is loaded only once one is found.

export { etcdFlags, findAnyCluster, findInstalledEtcd } from './etcd/cli/find-etcd.ts';
