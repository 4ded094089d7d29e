/** Determinism: nodes that applied the same entries have the same state hash. */
export class EqualStates {
  readonly #hashes = new Map<number, { readonly hash: string; readonly nodeId: number }>();

  /** Compares the hash with the first one seen at this applied index. */
  check(nodeId: number, appliedIndex: number, hash: string): string | undefined {
    const other = this.#hashes.get(appliedIndex);
    if (other === undefined) this.#hashes.set(appliedIndex, { hash, nodeId });
    else if (other.hash !== hash) {
      return (
        `nodes ${other.nodeId} and ${nodeId} have different states at applied index ` +
        `${appliedIndex}: ${other.hash} and ${hash}`
      );
    }
    return undefined;
  }
}
