import { expect, it } from 'vitest';
import { changesUsers } from '../../../../src/foreign/etcd/format/request.ts';

/** Fields of etcdserverpb.InternalRaftRequest. */
it.each([
  ['auth_enable', 1000, true],
  ['auth_disable', 1011, true],
  ['authenticate', 1012, false],
  ['auth_status', 1013, false],
  ['auth_user_add', 1100, true],
  ['auth_user_delete', 1101, true],
  ['auth_user_get', 1102, false],
  ['auth_user_change_password', 1103, true],
  ['auth_user_grant_role', 1104, true],
  ['auth_user_revoke_role', 1105, true],
  ['auth_user_list', 1106, false],
  ['auth_role_list', 1107, false],
  ['auth_role_add', 1200, true],
  ['auth_role_delete', 1201, true],
  ['auth_role_get', 1202, false],
  ['auth_role_grant_permission', 1203, true],
  ['auth_role_revoke_permission', 1204, true],
  ['cluster_version_set', 1300, false],
  ['cluster_member_attr_set', 1301, false],
])('knows whether %s (%i) changes users or roles', (_, field, expected) => {
  expect(changesUsers({ type: 'other', field, data: new Uint8Array(0) })).toBe(expected);
});
