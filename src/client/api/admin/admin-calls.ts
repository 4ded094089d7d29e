import { isBoolean, isBytes, isNumber, isOneOf, isOptions, isText } from "../arguments/checks.ts";
import { declareCall, declareOptions } from "../arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../client-types.ts";
import type {
  BackUpOptions,
  ChangeOptions,
  NewMember,
  ReplaceOptions,
  SnapshotOptions,
} from "./cluster-admin.ts";
import type {
  CompactOptions,
  DescribeKeyOptions,
  ListKeysOptions,
  SpaceOptions,
} from "./space-types.ts";

const changeChecks = { ...CALL_CHECKS, version: isNumber };
const snapshotChecks = { ...CALL_CHECKS, consistency: isOneOf("linearizable", "eventual") };

/** The default timeout of `backUp`, whose duration depends on the size of the store. */
export const BACK_UP_TIMEOUT_MS = 600_000;

/** Argument checks shared by all `ClusterAdmin` implementations. @internal */
export const ADMIN_CALLS = {
  members: declareOptions<CallOptions>("members", CALL_CHECKS),
  status: declareOptions<CallOptions>("status", CALL_CHECKS),
  member: declareCall("addMember", {
    member: isOptions<NewMember>({
      id: isNumber,
      address: isText,
      status: isOneOf("promotable", "readOnly"),
    }),
  }),
  addMember: declareOptions<ChangeOptions>("addMember", changeChecks),
  removeMember: declareOptions<ChangeOptions>("removeMember", changeChecks),
  replaceMember: declareOptions<ReplaceOptions>("replaceMember", {
    ...CALL_CHECKS,
    force: isBoolean,
    address: isText,
  }),
  promoteMember: declareOptions<ChangeOptions>("promoteMember", changeChecks),
  transferLeadership: declareOptions<CallOptions>("transferLeadership", CALL_CHECKS),
  verify: declareOptions<CallOptions>("verify", CALL_CHECKS),
  backUp: declareOptions<BackUpOptions>("backUp", { ...CALL_CHECKS, full: isBoolean }),
  space: declareOptions<SpaceOptions>("space", {
    ...CALL_CHECKS,
    prefix: isBytes,
    limit: isNumber,
    totalsOnly: isBoolean,
  }),
  compact: declareOptions<CompactOptions>("compact", { ...CALL_CHECKS, revision: isNumber }),
  listKeys: declareOptions<ListKeysOptions>("listKeys", {
    ...snapshotChecks,
    prefix: isBytes,
    after: isBytes,
    limit: isNumber,
    recursive: isBoolean,
    hideInternal: isBoolean,
  }),
  key: declareCall("describeKey", { key: isBytes }),
  describeKey: declareOptions<DescribeKeyOptions>("describeKey", snapshotChecks),
  saveSnapshot: declareOptions<SnapshotOptions>("saveSnapshot", snapshotChecks),
  downloadSnapshot: declareOptions<SnapshotOptions>("downloadSnapshot", snapshotChecks),
} as const;
