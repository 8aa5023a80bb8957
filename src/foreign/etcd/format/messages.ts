// The field numbers of etcd's protobuf messages, by package. Most fields that no tool reads are left out.

// walpb, snappb
export const WalEnvelope = { type: 1, crc: 2, data: 3 } as const;
export const WalSnapshot = { index: 1, term: 2 } as const;
export const SnapFile = { crc: 1, data: 2 } as const;

// raftpb
export const RaftEntry = { type: 1, term: 2, index: 3, data: 4 } as const;
export const HardState = { term: 1, vote: 2, commit: 3 } as const;
export const RaftSnapshot = { data: 1, metadata: 2 } as const;
export const SnapshotMetadata = { index: 2, term: 3 } as const;
export const ConfChange = { id: 1, type: 2, nodeId: 3, context: 4 } as const;
export const ConfChangeV2 = { changes: 2 } as const;
export const ConfChangeSingle = { type: 1, nodeId: 2 } as const;

// etcdserverpb
export const WalMetadata = { nodeId: 1, clusterId: 2 } as const;
export const V2Request = { id: 1, method: 2, path: 3, value: 4, previousValue: 6 } as const;
/** InternalRaftRequest: a header and one request, of any type that etcd 3.4 to 3.7 can apply. */
export const RaftRequest = {
  id: 1,
  v2: 2,
  range: 3,
  put: 4,
  deleteRange: 5,
  txn: 6,
  compaction: 7,
  leaseGrant: 8,
  leaseRevoke: 9,
  alarm: 10,
  leaseCheckpoint: 11,
  header: 100,
  authEnable: 1000,
  authDisable: 1011,
  authenticate: 1012,
  authStatus: 1013,
  userAdd: 1100,
  userDelete: 1101,
  userGet: 1102,
  userChangePassword: 1103,
  userGrantRole: 1104,
  userRevokeRole: 1105,
  userList: 1106,
  roleList: 1107,
  roleAdd: 1200,
  roleDelete: 1201,
  roleGet: 1202,
  roleGrantPermission: 1203,
  roleRevokePermission: 1204,
  clusterVersionSet: 1300,
  memberAttributesSet: 1301,
  downgradeInfoSet: 1302,
  downgradeVersionTest: 9900,
} as const;
export const Header = { id: 1, username: 2, authRevision: 3 } as const;
export const RangeRequest = { key: 1, rangeEnd: 2, revision: 4 } as const;
export const PutRequest = { key: 1, value: 2, lease: 3, prevKv: 4, ignoreValue: 5, ignoreLease: 6 } as const;
export const DeleteRangeRequest = { key: 1, rangeEnd: 2, prevKv: 3 } as const;
export const TxnRequest = { compare: 1, success: 2, failure: 3 } as const;
export const RequestOp = { range: 1, put: 2, deleteRange: 3, txn: 4 } as const;
export const TxnCompare = {
  result: 1,
  target: 2,
  key: 3,
  version: 4,
  createRevision: 5,
  modRevision: 6,
  value: 7,
  lease: 8,
  rangeEnd: 64,
} as const;
export const CompactionRequest = { revision: 1 } as const;
export const LeaseGrantRequest = { ttl: 1, id: 2 } as const;
export const LeaseRevokeRequest = { id: 1 } as const;
export const LeaseCheckpointRequest = { checkpoints: 1 } as const;
export const AlarmRequest = { action: 1, memberId: 2, alarm: 3 } as const;
export const AlarmMember = { memberId: 1, alarm: 2 } as const;
/** Every request about a user or a role begins with its name. */
export const AuthRequest = { name: 1 } as const;
export const UserAddRequest = { name: 1, password: 2, options: 3, hashedPassword: 4 } as const;
export const ChangePasswordRequest = { name: 1, password: 2, hashedPassword: 3 } as const;
/** Grants or revokes a role. */
export const UserRoleRequest = { user: 1, role: 2 } as const;
export const GrantPermissionRequest = { role: 1, permission: 2 } as const;
export const RevokePermissionRequest = { role: 1, key: 2, rangeEnd: 3 } as const;

// membershippb
export const ClusterVersionRequest = { version: 1 } as const;
export const MemberAttributesRequest = { memberId: 1, attributes: 2 } as const;
export const MemberAttributes = { name: 1 } as const;
export const DowngradeRequest = { enabled: 1, version: 2 } as const;

// mvccpb, leasepb, authpb: the values in the database
export const KeyValue = { key: 1, createRevision: 2, modRevision: 3, version: 4, value: 5, lease: 6 } as const;
export const StoredLease = { id: 1, ttl: 2 } as const;
export const AuthUser = { name: 1, password: 2, roles: 3, options: 4 } as const;
export const UserOptions = { noPassword: 1 } as const;
export const AuthRole = { name: 1, permissions: 2 } as const;
export const AuthPermission = { type: 1, key: 2, rangeEnd: 3 } as const;
