/** Names that exist only for programs written against earlier releases. */

export {
  /** @deprecated Use `ReadYielder`. */
  ReadYielder as TurnPace,
} from "./driver/reads/read-yielder.js";
export {
  /** @deprecated Use `claimMemberSlot`. */
  claimMemberSlot as findPlace,
  /** @deprecated Use `MemberSlotSetup`. */
  type MemberSlotSetup as PlaceSetup,
} from "./joining/claim-member-slot.js";
export {
  /** @deprecated Use `ProcessRef`. */
  ProcessRef as KeepAlive,
} from "./kv-node/process-ref.js";
export {
  /** @deprecated Use `ClusterBootstrap`. */
  ClusterBootstrap as Founding,
} from "./members/cluster-bootstrap.js";
export {
  /** @deprecated Use `QuotaSync`. */
  QuotaSync as RoomKeeper,
} from "./members/quota-sync.js";
