import { checkedId } from "@d-engine/client/internal";
import {
  type AdminNode,
  callerFirst,
  decodeRequest,
  type LocalNode,
  type ServedService,
  type ServeUnary,
  unimplemented,
} from "@d-engine/node";
import { admin as adminProto, auth, create, toBinary } from "@d-engine/proto";
import { changeUsers } from "../auth/change-users.js";
import { describeUsers } from "../auth/describe-users.js";
import { type Authentication, logIn } from "../auth/log-in.js";
import { backUp } from "./back-up.js";
import { downloadSnapshot } from "./download-snapshot.js";
import { saveSnapshot } from "./save-snapshot.js";
import { spaceMethods } from "./space.js";
import { status } from "./status.js";
import { verify } from "./verify.js";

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
