import type { NodeId } from "../../base/ids.ts";
import { type Checker, Witness } from "../checkers/witness.ts";
import type { SimulatedNodeSetup } from "./node-setup.ts";

export const STRANGER_CLUSTER_ID = "f".repeat(32);
/** The prefix of every value that the foreign cluster's clients write. */
export const STRANGER_VALUE = "stranger";

const rule = "stranger";

/** Configures a foreign one-node cluster at a known address. Our clients must never write to it. */
export function strangerOf(
  setup: SimulatedNodeSetup,
  address: string,
  ours: Witness,
): SimulatedNodeSetup {
  const nothing = (): void => undefined;
  return {
    ...setup,
    address,
    clusterId: STRANGER_CLUSTER_ID,
    members: [{ id: setup.id as NodeId, address, status: "active" }],
    witness: new Witness([rejectsOurWrites(ours)]),
    entered: nothing,
    onLog: nothing,
    seen: nothing,
    onState: nothing,
    onMetrics: nothing,
    onEnded: nothing,
  };
}

/** Checks that our clients' writes never take effect in the foreign cluster. */
function rejectsOurWrites(ours: Witness): Checker {
  return {
    rule,
    applied({ nodeId }, { index, stored, attempt }) {
      if (stored === undefined || attempt?.startsWith(STRANGER_VALUE)) return undefined;
      const message = `our client's command was applied as entry ${index} of another cluster`;
      ours.report(rule, `node ${nodeId}: ${message}`);
      return message;
    },
  };
}

/** Checks that the foreign clients' writes never take effect in the cluster under test. */
export function rejectsForeignWrites(): Checker {
  return {
    rule,
    applied(_mirror, { index, attempt }) {
      if (attempt?.startsWith(STRANGER_VALUE) !== true) return undefined;
      return `entry ${index} came from a client of another cluster`;
    },
  };
}
