import type { AdminNode, LocalNode, ServedService } from "@d-engine/node";
import { callerFirst, unimplemented } from "@d-engine/node";
import { admin as adminProto, auth } from "@d-engine/proto";
import type { Authentication } from "../auth/log-in.js";
import { authenticate } from "./authenticate.js";
import { changeAuth } from "./change-auth.js";
import { describeAuth } from "./describe-auth.js";
import { downloadSnapshot } from "./download-snapshot.js";
import { saveSnapshot } from "./save-snapshot.js";
import { status } from "./status.js";
import { transferLeadership } from "./transfer-leadership.js";

/** Admin RPCs that upstream's API lacks, such as backups and leadership transfer. */
export function adminService(node: LocalNode, admin: AdminNode | undefined): ServedService {
  const service = { service: adminProto.AdminService, ownCodes: true };
  if (admin === undefined) {
    const unary = {
      Status: status(node),
      TransferLeadership: unimplemented("TransferLeadership"),
      SaveSnapshot: unimplemented("SaveSnapshot"),
    };
    return { ...service, unary };
  }
  const unary = {
    Status: status(node),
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
