import type { NodeIdentity, OpenedStorage, Term } from "@d-engine/core";
import { findPlace, greeter, type Joined, type PlaceSetup } from "@d-engine/node";
import { type FileSystem, nodeClock } from "@d-engine/storage";
import { ProcessRef } from "../process-ref.js";
import type { Dial } from "../wire/dial.js";
import { forgetPendingJoin, knownPendingInstance, pendingInstanceId } from "./pending-join.js";

export interface FirstPlaceSetup
  extends Pick<
    PlaceSetup,
    "address" | "addresses" | "mayReplace" | "secret" | "logger" | "signal"
  > {
  readonly directory: string;
  readonly fileSystem: FileSystem | undefined;
  readonly dial: Dial;
}

/**
 * Looks for the place of an empty first member in a cluster that has data already. `undefined` when the node is
 * none, or has none to look for.
 */
export async function findFirstPlace(
  storage: OpenedStorage,
  { directory, fileSystem, dial, ...setup }: FirstPlaceSetup,
): Promise<Joined | undefined> {
  if (!isEmptyFounder(storage)) return undefined;
  const connect = (address: string) => dial(address, { kind: "join" });
  const place = findPlace({
    ...setup,
    identity: storage.identity,
    start: storage.starts?.own,
    term: storage.log.recovered.hardState?.term ?? (0 as Term),
    pending: {
      known: () => knownPendingInstance(directory, fileSystem),
      draw: () => pendingInstanceId(directory, fileSystem),
      forget: () => forgetPendingJoin(directory, fileSystem),
    },
    greet: greeter(connect),
    connect,
    clock: nodeClock,
  });
  // Between two attempts there is nothing else that would keep the process alive.
  return await new ProcessRef().during(place);
}

function isEmptyFounder({ identity, log }: OpenedStorage): boolean {
  const { joinedAt, bootstrap }: NodeIdentity = identity;
  return joinedAt === 0 && bootstrap.members.length > 1 && log.recovered.last.index === 0;
}
