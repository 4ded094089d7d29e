import { checkedId } from "../../../client/remote/admin/admin-messages.ts";
import { admin as adminProto, auth, create, toBinary } from "../../../wire/proto/index.ts";
import type { AdminNode } from "../../node/kv-node/admin-node.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import { unimplemented } from "../../node/services/unimplemented.ts";
import { callerFirst } from "../../node/streams/caller-first.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServedService, ServeUnary } from "../../node/streams/served-call.ts";
import { changeUsers } from "../auth/change-users.ts";
import { describeUsers } from "../auth/describe-users.ts";
import { type Authentication, logIn } from "../auth/log-in.ts";
import { backUp } from "./back-up.ts";
import { downloadSnapshot } from "./download-snapshot.ts";
import { saveSnapshot } from "./save-snapshot.ts";
import { spaceMethods } from "./space.ts";
import { status } from "./status.ts";
import { verify } from "./verify.ts";

/** Admin RPCs that the Rust d-engine's API lacks, such as backups and leadership transfer. */
export function adminService(node: LocalNode, admin: AdminNode | undefined): ServedService {
  const service = { service: adminProto.AdminService, ownCodes: true };
  if (admin === undefined) {
    const unary = {
      Status: status(node),
      ...spaceMethods(node),
      Verify: unimplemented("Verify"),
      BackUp: unimplemented("BackUp"),
      TransferLeadership: unimplemented("TransferLeadership"),
      SaveSnapshot: unimplemented("SaveSnapshot"),
    };
    return { ...service, unary };
  }
  const unary = {
    Status: status(node),
    ...spaceMethods(node),
    Verify: verify(node),
    BackUp: backUp(node),
    TransferLeadership: transferLeadership(node, admin),
    SaveSnapshot: saveSnapshot(node, admin),
  };
  return { ...service, unary, streams: { DownloadSnapshot: downloadSnapshot(node, admin) } };
}

export function authService(node: LocalNode, authentication: Authentication): ServedService {
  const unary = {
    Authenticate: authenticate(node, authentication),
    Change: callerFirst(node, changeAuth(node, authentication)),
    Describe: callerFirst(node, describeAuth(node)),
  };
  return { service: auth.AuthService, ownCodes: true, unary };
}

/** Serves the Authenticate RPC, which exchanges a password for a token. */
function authenticate(node: LocalNode, authentication: Authentication): ServeUnary {
  return async (bytes, context) => {
    const given = decodeRequest(auth.AuthenticateRequestSchema, bytes);
    const { token, lifetimeMs } = await logIn(node, authentication, given, context);
    const schema = auth.AuthenticateResponseSchema;
    const response = create(schema, { token, lifetimeMs: BigInt(lifetimeMs) });
    return { body: toBinary(schema, response) };
  };
}

/** Serves changes to users and roles. Only the leader accepts them. */
function changeAuth(node: LocalNode, { attempts }: Authentication): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    const request = decodeRequest(auth.ChangeRequestSchema, bytes);
    const options = { caller, signal, timeoutMs };
    const { revision, token } = await changeUsers(node, attempts, request, options);
    const schema = auth.ChangeResponseSchema;
    return { body: toBinary(schema, create(schema, { revision: BigInt(revision), token })) };
  };
}

/** Serves the list of users and roles. Works on any node. */
function describeAuth(node: LocalNode): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    decodeRequest(auth.DescribeRequestSchema, bytes);
    const described = await describeUsers(node, { caller, signal, timeoutMs });
    return { body: toBinary(auth.DescribeResponseSchema, described) };
  };
}

/** Transfers leadership and responds once the target is the leader. */
function transferLeadership(node: LocalNode, admin: AdminNode): ServeUnary {
  return async (bytes, { caller }) => {
    node.auth.checkRoot(caller, "transfer leadership");
    const { targetId } = decodeRequest(adminProto.TransferLeadershipRequestSchema, bytes);
    await admin.transferLeadership(checkedId(targetId));
    return { body: new Uint8Array(0) };
  };
}
