/** Counts of the membership changes in one run. */
export interface MembershipCounts {
  /**
   * Nodes that joined with a new directory. `joinedAgain` counts those that reused a removed id.
   */
  joined: number;
  joinedAgain: number;
  /** All removals. The next two fields count multi-node removals and leader removals. */
  removals: number;
  removalsOfSeveral: number;
  removalsOfLeader: number;
  promotions: number;
  promotionsOfSeveral: number;
  transfers: number;
  /** Changes and transfers that were refused. */
  refused: number;
  /** Processes killed during a change. */
  killedMeanwhile: number;
  /**
   * Removed nodes that exited with NODE_REMOVED. `cutOff` counts those that never learned of their
   * removal.
   */
  stoppedByThemselves: number;
  cutOff: number;
}

export function noChanges(): MembershipCounts {
  return {
    joined: 0,
    joinedAgain: 0,
    removals: 0,
    removalsOfSeveral: 0,
    removalsOfLeader: 0,
    promotions: 0,
    promotionsOfSeveral: 0,
    transfers: 0,
    refused: 0,
    killedMeanwhile: 0,
    stoppedByThemselves: 0,
    cutOff: 0,
  };
}

/** Returns the total number of completed membership changes. */
export function changesOf({ joined, removals, promotions }: MembershipCounts): number {
  return joined + removals + promotions;
}
