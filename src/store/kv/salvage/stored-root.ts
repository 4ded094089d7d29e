import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { AUTH_NAMESPACE } from "../auth/auth-snapshot.ts";
import { AuthSnapshotReader } from "../auth/auth-snapshot-reader.ts";
import type { AuthState } from "../auth/auth-state.ts";
import type { Lease } from "../leases/lease.ts";
import { type LeasePart, LeaseSnapshotReader } from "../leases/lease-snapshot-reader.ts";
import { Forest, type TreeName } from "../pages/forest.ts";
import type { Page } from "../pages/page.ts";
import { corrupt } from "../snapshot/store-reader.ts";

/** The content of a `CheckpointRoot`. Unlike a restoration, decoding it reads no page. */
export class StoredRoot {
  readonly revision: number;
  readonly bytes: number;
  readonly keyBytes: number;
  readonly oldestEventRevision: number;
  readonly auth: AuthState;
  /** The leases of sessions, which a root repeats, by ID. */
  readonly sessionLeases = new Map<number, Lease>();
  /** The clock, the ended aliases and the sessions. */
  readonly leaseParts: Exclude<LeasePart, { kind: "lease" }>[] = [];
  readonly #forest = new Forest();

  /** @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH` */
  constructor([head, ...others]: readonly SnapshotRecord[]) {
    const [leases, auth] = [new LeaseSnapshotReader(), new AuthSnapshotReader()];
    try {
      const reader = new Reader((head ?? corrupt("has no trees")).value);
      this.#forest.decode(reader);
      this.revision = reader.uint64("revision");
      this.bytes = reader.uint64("bytes");
      this.keyBytes = reader.uint64("key bytes");
      reader.uint64("oldest revision");
      this.oldestEventRevision = reader.uint64("oldest event");
      for (const record of others) {
        if (authNamespaces.has(record.key[0]!)) auth.read(record);
        else this.#addLeasePart(leases.read(record));
      }
    } catch (cause) {
      if (!(cause instanceof CodecError)) throw cause;
      corrupt(`cannot be read: ${cause.message}`, cause);
    }
    this.auth = auth.finish();
  }

  /** The bytes that reading all trees takes. */
  get liveBytes(): number {
    return [...this.#forest.space.files.values()].reduce((sum, use) => sum + use.liveBytes, 0);
  }

  /** Returns the top page of a tree, which is not loaded. */
  top(tree: TreeName): Page {
    return this.#forest.trees[tree].root;
  }

  #addLeasePart(part: LeasePart): void {
    if (part.kind === "lease") this.sessionLeases.set(part.lease.id, part.lease);
    else this.leaseParts.push(part);
  }
}

const authNamespaces: ReadonlySet<number> = new Set(Object.values(AUTH_NAMESPACE));
