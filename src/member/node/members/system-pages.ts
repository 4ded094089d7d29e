import type { PagedState } from "../../../raft/ports/page-store.ts";
import type { StateRestoration, StateSnapshot } from "../../../raft/ports/state-machine.ts";

/** Returns a paged state whose checkpoints also hold the system records, as its snapshots do. */
export function withSystemRecords(
  inner: PagedState,
  wrapRoot: (root: StateSnapshot) => StateSnapshot,
  wrapRestoration: (restoration: StateRestoration) => StateRestoration,
): PagedState {
  return {
    get changedBytes() {
      return inner.changedBytes;
    },
    get changedBytesMax() {
      return inner.changedBytesMax;
    },
    get freedBytes() {
      return inner.freedBytes;
    },
    get disk() {
      return inner.disk;
    },
    get counts() {
      return inner.counts;
    },
    damage: inner.damage,
    attach: (source) => inner.attach(source),
    onFailure: (listener) => inner.onFailure(listener),
    flush: (file) => inner.flush(file),
    checkpoint(file) {
      const { flush, root } = inner.checkpoint(file);
      return { flush, root: wrapRoot(root) };
    },
    restore: () => wrapRestoration(inner.restore()),
    needs: (file) => inner.needs(file),
    tick: () => inner.tick(),
    reclaim: () => inner.reclaim?.() ?? false,
    clean: (effort, bytesMax) => inner.clean(effort, bytesMax),
    scrub: () => inner.scrub(),
  };
}
