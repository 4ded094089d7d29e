import { EngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import { abortable } from "../../base/timing/sleep.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { PrefixFollower } from "../follow/prefix-follower.ts";
import { portsOf } from "../recipe-ports.ts";

export interface PartiesSetup {
  readonly client: CoordinationClient;
  readonly prefix: string;
  /** The key whose existence marks the barrier as open. */
  readonly openKey: string;
  /** This waiter's key. */
  readonly own: string;
  readonly what: string;
  readonly parties: number;
  readonly signal: AbortSignal;
}

/** Well above the party limit, because a waiter briefly has two keys while it rejoins. */
const entriesMax = 10_000;
const bytesMax = 16 * 1024 * 1024;

/**
 * Watches the waiters and opens the barrier once there are enough. Every waiter attempts a
 * transaction conditional on the keys it has seen, so the barrier opens only if all of them are
 * still waiting. One attempt succeeds, and the other waiters see the result.
 */
export async function followParties(setup: PartiesSetup): Promise<"open" | "gone"> {
  const { client, prefix, signal } = setup;
  let follower: PrefixFollower | undefined;
  const ended = new Promise<"open" | "gone">((resolve, reject) => {
    const check = (records: ReadonlyMap<string, KeyRecord>): void => {
      const own = records.get(setup.own);
      if (records.has(setup.openKey)) return resolve("open");
      if (own === undefined) return resolve("gone");
      const alike: KeyRecord[] = [];
      for (const record of records.values()) {
        const parties = textOf(record.value);
        if (parties === String(setup.parties)) alike.push(record);
        // The earliest waiter determines the number of parties.
        else if (record.createRevision < own.createRevision)
          reject(partiesMismatch(setup, parties));
      }
      if (alike.length >= setup.parties) open(setup, alike, reject);
    };
    follower = new PrefixFollower({
      ports: portsOf(client),
      prefix,
      entriesMax,
      bytesMax,
      onChanges: () => check(follower?.records ?? noRecords),
      onLiveChange: () => undefined,
      onFailure: reject,
    });
  });
  try {
    return await abortable(ended, signal);
  } finally {
    follower?.close();
  }
}

/** Tries to open the barrier. The watch then reports that it opened or that a waiter left. */
function open(
  { client, openKey: door, signal, parties }: PartiesSetup,
  waiting: readonly KeyRecord[],
  failed: (error: unknown) => void,
): void {
  client
    .txn()
    .if({ key: door, exists: false }, ...waiting.map(({ key }) => ({ key, exists: true })))
    .then({ kind: "put", key: door, value: String(parties) })
    .commit({ signal })
    // On failure, the caller rejoins and retries unless another waiter has opened the barrier.
    .catch(failed);
}

function partiesMismatch({ what, parties }: PartiesSetup, other: string): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `another caller expects ${other} parties at ${what}, but this one expects ${parties}; use the same number everywhere`,
  );
}

const noRecords: ReadonlyMap<string, KeyRecord> = new Map();
