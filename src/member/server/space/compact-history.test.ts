import { describe, expect, it } from "vitest";
import { EngineError, type EngineErrorCode } from "../../../base/errors.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import { compactHistory } from "./compact-history.ts";

/** Compacts a store at revision 9 whose node refuses every write with `code`. */
function compactRefused(
  revision: number,
  code: EngineErrorCode,
  checkRoot = (): void => undefined,
): Promise<void> {
  const node = {
    store: { revision: 9, oldestRevision: 1, historyBytes: 2 ** 20 },
    auth: { checkRoot },
    driver: { options: {} },
    read: async () => [],
    write: () => Promise.reject(new EngineError(code, "refused")),
  } as unknown as KvNode & LocalNode;
  return compactHistory(node, node, revision, {});
}

describe("compactHistory", () => {
  it("resolves on a full disk, so that its caller goes on to remove files", async () => {
    await expect(compactRefused(0, "DISK_FULL")).resolves.toBeUndefined();
  });

  it("requires the root role even if there is nothing to write", async () => {
    const deny = (): void => {
      throw new EngineError("PERMISSION_DENIED", "not root");
    };
    await expect(compactRefused(1, "DISK_FULL", deny)).rejects.toThrow("not root");
  });

  it.each([
    { name: "a full disk if it was given a revision", revision: 5, code: "DISK_FULL" },
    { name: "any other refusal", revision: 0, code: "NOT_LEADER" },
  ] as const)("reports $name", async ({ revision, code }) => {
    await expect(compactRefused(revision, code)).rejects.toMatchObject({ code });
  });
});
