import type { NodeId } from "@d-engine/core";
import { type Checker, Witness } from "../checkers/witness.js";
import type { SimulatedNodeSetup } from "./node-setup.js";

export const STRANGER_CLUSTER_ID = "f".repeat(32);
/** What clients of the other cluster write begins with this. */
export const STRANGER_VALUE = "stranger";

const rule = "stranger";

/**
 * The same machine for the only node of another cluster, which listens at an address that clients of this one
 * know. None of them means it: whatever they write there is a broken promise.
 */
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
    witness: new Witness([takesNothingOfOurs(ours)]),
    entered: nothing,
    onLog: nothing,
    seen: nothing,
    onState: nothing,
    onMetrics: nothing,
    onEnded: nothing,
  };
}

/** No write takes effect in a cluster that its caller did not mean. */
function takesNothingOfOurs(ours: Witness): Checker {
  return {
    rule,
    applied({ nodeId }, { index, stored, attempt }) {
      if (stored === undefined || attempt?.startsWith(STRANGER_VALUE)) return undefined;
      const message = `a client's command is entry ${index} of another cluster`;
      ours.report(rule, `node ${nodeId}: ${message}`);
      return message;
    },
  };
}

/** The same promise for the clients of the other cluster, checked in the cluster under test. */
export function takesNothingOfStrangers(): Checker {
  return {
    rule,
    applied(_mirror, { index, attempt }) {
      if (attempt?.startsWith(STRANGER_VALUE) !== true) return undefined;
      return `entry ${index} is the command of another cluster's client`;
    },
  };
}
