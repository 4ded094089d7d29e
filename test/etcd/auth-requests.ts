import * as fc from "fast-check";
import {
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
  type Permission_Type,
  type PermissionSchema,
} from "../../src/wire/proto/etcd.ts";
import type { MessageInitShape } from "../../src/wire/proto/index.ts";
import { changes, type StepAt, stepOf } from "./requests.ts";

/** Few names, so that requests collide. */
const users = fc.constantFrom("root", "root", "alice", "alice", "system:node/ä b", "");
/** A user without a password. It is never given one, because etcd and d-engine differ there. */
const plainUser = fc.constant("carl");
const roles = fc.constantFrom("root", "team", "other", "");
const password = fc.constantFrom("one", "one", "two");
const bytes = (text: string): Uint8Array => Uint8Array.from(text, (one) => one.charCodeAt(0));

/**
 * Each span starts at a different key, because etcd may store duplicates of spans with the same
 * start. The last span is inverted.
 */
const spans = [
  ["a", ""],
  ["ab", "c"],
  ["b", "d"],
  ["c", "\0"],
  ["\0", "\0"],
  ["d", "b"],
] as const;

const permission: fc.Arbitrary<MessageInitShape<typeof PermissionSchema>> = fc
  .record({
    permType: fc.integer({ min: 0, max: 2 }) as fc.Arbitrary<Permission_Type>,
    span: fc.constantFrom(...spans),
  })
  .map(({ permType, span: [key, end] }) => ({ permType, key: bytes(key), rangeEnd: bytes(end) }));

const { method } = Auth;

/** Requests that change or read users and roles. */
const ofUsers: fc.Arbitrary<StepAt> = fc.oneof(
  fc.constant(() => stepOf(method.authEnable, {})),
  fc.record({ name: users, password }).map((one) => () => stepOf(method.userAdd, one)),
  plainUser.map((name) => () => {
    return stepOf(method.userAdd, { name, options: { noPassword: true } });
  }),
  fc.oneof(users, plainUser).map((name) => () => stepOf(method.userDelete, { name })),
  fc.record({ name: users, password }).map((one) => () => stepOf(method.userChangePassword, one)),
  fc.record({ user: users, role: roles }).map((one) => () => stepOf(method.userGrantRole, one)),
  fc.record({ name: users, role: roles }).map((one) => () => stepOf(method.userRevokeRole, one)),
  // Skip the empty name: etcd lets an anonymous caller look up that user, which never exists.
  users.filter((name) => name !== "").map((name) => () => stepOf(method.userGet, { name })),
  fc.constant(() => stepOf(method.userList, {})),
  roles.map((name) => () => stepOf(method.roleAdd, { name })),
  roles.map((role) => () => stepOf(method.roleDelete, { role })),
  roles.map((role) => () => stepOf(method.roleGet, { role })),
  fc.constant(() => stepOf(method.roleList, {})),
  fc.record({ name: roles, perm: permission }).map((one) => () => {
    return stepOf(method.roleGrantPermission, one);
  }),
  fc.record({ role: roles, perm: permission }).map(({ role, perm }) => () => {
    return stepOf(method.roleRevokePermission, { role, key: perm.key!, rangeEnd: perm.rangeEnd! });
  }),
);

/** Requests that need a token or the root role. */
const others: fc.Arbitrary<StepAt> = fc.constantFrom(
  () => stepOf(method.authStatus, {}),
  () => stepOf(Cluster.method.memberList, {}),
  () => stepOf(Maintenance.method.status, {}),
  () => stepOf(Maintenance.method.alarm, {}),
  () => stepOf(Maintenance.method.defragment, {}),
  () => stepOf(Maintenance.method.hash, {}),
  () => stepOf(Maintenance.method.hashKV, {}),
  () => stepOf(Maintenance.method.moveLeader, { targetID: 99n }),
  () => stepOf(Cluster.method.memberRemove, { ID: 99n }),
  () => stepOf(Cluster.method.memberPromote, { ID: 99n }),
  () => stepOf(Cluster.method.memberUpdate, { ID: 99n, peerURLs: ["http://127.0.0.1:1"] }),
  () => stepOf(Lease.method.leaseLeases, {}),
  () => stepOf(Lease.method.leaseTimeToLive, { ID: 1n, keys: true }),
  () => stepOf(KV.method.compact, { revision: 1n }),
  () => stepOf(method.authDisable, {}),
);

/** A request by `user`, sent with the last token issued for that name. */
export interface UserStep {
  readonly user: string | undefined;
  readonly at: StepAt;
}

const logins = fc.record({ name: users, password }).map(
  (one): StepAt =>
    () =>
      stepOf(method.authenticate, one),
);

/** Logins, user changes and authorized requests. */
export const userSteps: fc.Arbitrary<UserStep> = fc.record({
  user: fc.constantFrom("root", "root", "root", "alice", "system:node/ä b", undefined),
  at: fc.oneof(
    { weight: 3, arbitrary: ofUsers },
    { weight: 1, arbitrary: others },
    { weight: 2, arbitrary: changes },
    { weight: 2, arbitrary: logins },
  ),
});
