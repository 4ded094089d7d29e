import type { SnapshotLabel } from "../../raft/message.ts";
import type { OpenedStorage } from "../../raft/ports/storage-engine.ts";
import type { SimulatedNode } from "./simulated-node.ts";

export interface PulledSnapshot {
  readonly label: SnapshotLabel;
  readonly content: Uint8Array;
}

/** Reads a node's newest snapshot. Returns `undefined` if it has none or exits first. */
export function pullSnapshot(source: SimulatedNode): Promise<PulledSnapshot | undefined> {
  return new Promise((resolve) => {
    const { process, driver } = source;
    if (process === undefined || driver === undefined) {
      resolve(undefined);
      return;
    }
    process.whenEnded(() => resolve(undefined));
    process.enter(() => {
      readNewest(driver).then(resolve, () => resolve(undefined));
    });
  });
}

async function readNewest(driver: NonNullable<SimulatedNode["driver"]>): Promise<PulledSnapshot> {
  const file = await driver.openSnapshot();
  try {
    return { label: file.label, content: await file.read(0, file.label.bytes) };
  } finally {
    await file.close();
  }
}

/** Writes the snapshot into storage that no node is using, then closes the storage. */
export async function keepSnapshot(
  opened: OpenedStorage,
  { label, content }: PulledSnapshot,
): Promise<void> {
  const writer = await opened.snapshots?.receive(label);
  await writer?.write(content);
  await writer?.commit();
  await opened.close();
}
