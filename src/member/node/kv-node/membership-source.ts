import type { NodeId } from "../../../base/ids.ts";
import type { ChangeSource } from "../../../client/api/changes.ts";
import type { MembershipSnapshot } from "../../../client/api/client-types.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { Driver } from "../driver/driver.ts";

/** Reports the membership that `driver` applies, until the driver stops. */
export function membershipSource<Result>(driver: Driver<Result>): ChangeSource<MembershipSnapshot> {
  return {
    get current() {
      return membershipSnapshotOf(driver.configuration);
    },
    get ended() {
      return driver.leader.ended;
    },
    subscribe(listener) {
      const unsubscribe = [
        driver.subscribeMembership(() => listener()),
        driver.leader.subscribe(() => {
          if (driver.leader.ended) listener();
        }),
      ];
      return () => {
        for (const end of unsubscribe) end();
      };
    },
  };
}

/** Converts a configuration to the form that clients see. */
export function membershipSnapshotOf({
  logId,
  members,
}: MembershipConfiguration): MembershipSnapshot {
  const idsOf = (voters: boolean): NodeId[] =>
    members.filter(({ status }) => (status === "active") === voters).map(({ id }) => id);
  return { members: idsOf(true), learners: idsOf(false), committedIndex: logId.index };
}
