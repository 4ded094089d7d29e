import { EngineError } from "../../../base/errors.ts";

/** Stops a node whose data cannot be used any more. Starting it again replaces the data. */
export class RejoinRequired extends EngineError {
  constructor(reason: string) {
    super(
      "CLUSTER_UNAVAILABLE",
      `${reason}. This node is stopping. When it is started again, it sets its files aside and ` +
        "copies the data from the other members",
    );
  }
}

/** The way out if the members that are needed to confirm or replace a directory are gone. */
export const TRUST_ADVICE =
  "If all data directories were restored together, or the other members are permanently lost, stop " +
  'every member and run "d-engine repair --trust-copy" on each directory; writes that are newer ' +
  "than the copies are then lost";
