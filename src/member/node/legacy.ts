/** Names that exist only for programs written against earlier releases. */

export {
  /** @deprecated Use `ReadYielder`. */
  ReadYielder as TurnPace,
} from "./driver/reads/read-yielder.ts";
export {
  /** @deprecated Use `claimMemberSlot`. */
  claimMemberSlot as findPlace,
  /** @deprecated Use `MemberSlotSetup`. */
  type MemberSlotSetup as PlaceSetup,
} from "./joining/claim-member-slot.ts";
export {
  /** @deprecated Use `ProcessRef`. */
  ProcessRef as KeepAlive,
} from "./kv-node/process-ref.ts";
export {
  /** @deprecated Use `ClusterBootstrap`. */
  ClusterBootstrap as Founding,
} from "./members/cluster-bootstrap.ts";
export {
  /** @deprecated Use `QuotaSync`. */
  QuotaSync as RoomKeeper,
} from "./members/quota-sync.ts";
