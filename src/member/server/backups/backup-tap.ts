import type { LogIndex } from "../../../base/ids.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { BackupScheduler } from "../../backup/upload/backup-scheduler.ts";
import type { LogHold, LogTap } from "../../node/driver/log-tap.ts";
import type { DiskSpace } from "../disk-space.ts";

/** How much log a store with a smaller snapshot keeps for a target that is out of reach. */
const holdBytes = 256 * 2 ** 20;

/** The parts of a started node that the tap uses. */
export interface TappedNode {
  readonly backups: BackupScheduler;
  snapshotBytes(): number;
  logBytes(): number;
}

/** Connects a node's log to its backups. It exists before both, so that the start purges nothing. */
export class BackupTap implements LogTap {
  /** The state with which the latest term began. */
  opening = { index: 0, revision: 0, authRevision: 0, term: 0 };
  readonly #store: KvStateMachine;
  readonly #diskSpace: Pick<DiskSpace, "read">;
  readonly #isContinuous: boolean;
  #node: TappedNode | undefined;

  constructor(store: KvStateMachine, diskSpace: Pick<DiskSpace, "read">, isContinuous: boolean) {
    this.#store = store;
    this.#diskSpace = diskSpace;
    this.#isContinuous = isContinuous;
  }

  attach(node: TappedNode): void {
    this.#node = node;
    this.applied();
  }

  /** Beyond the size of a snapshot, a full backup is cheaper than the pieces. */
  hold(): LogHold | undefined {
    const node = this.#node;
    const neededFrom = node === undefined ? 0 : node.backups.neededFrom;
    if (neededFrom === undefined || !this.#isContinuous) return undefined;
    const index = Math.max(0, neededFrom - 1) as LogIndex;
    if (node === undefined) return { index, bytesMax: Number.POSITIVE_INFINITY };
    const freeBytes = this.#diskSpace.read()?.freeBytes ?? Number.POSITIVE_INFINITY;
    const wantedBytes = Math.max(holdBytes, node.snapshotBytes());
    return { index, bytesMax: Math.min(wantedBytes, (freeBytes + node.logBytes()) / 4) };
  }

  hurry(): boolean {
    return this.#node?.backups.hurry() ?? false;
  }

  termBegan(term: number): void {
    this.opening = { ...this.#state(), term };
  }

  applied(): void {
    this.#node?.backups.applied(this.#state());
  }

  #state() {
    const { lastApplied: index, revision, auth } = this.#store;
    return { index, revision, authRevision: auth.revision };
  }

  async closing(): Promise<void> {
    await this.#node?.backups.finish();
  }
}
