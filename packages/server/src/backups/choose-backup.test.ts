import { describe, expect, it } from "vitest";
import { restorableBackups } from "./choose-backup.js";

/** Takes backups as `CLUSTER:REVISION`, oldest first, and returns the one to restore. */
function latestOf(names: string, cluster = ""): string | undefined {
  const listed = names.split(" ").map((name, atMs) => {
    const [clusterId = "", revision] = name.split(":");
    const rest = { author: `${atMs}`, authRevision: 0, isEncrypted: false, bytes: 1 };
    return { name, atMs, clusterId, revision: Number(revision), ...rest };
  });
  return restorableBackups({ describe: () => "there" }, listed, cluster)[0]?.name;
}

describe("the latest backup", () => {
  it("is the newest of a cluster, or of the cluster that was restored from it", () => {
    expect(latestOf("a:1 a:5")).toBe("a:5");
    expect(latestOf("a:1 a:5 b:1000000005")).toBe("b:1000000005");
  });

  it.each([
    { name: "two clusters", backups: "a:1 b:7" },
    { name: "a cluster that was wiped and has the same id", backups: "a:900 a:2" },
    { name: "a restored copy beside its running original", backups: "a:1 b:1000000001 a:2" },
  ])("is not guessed for $name", ({ backups }) => {
    expect(() => latestOf(backups)).toThrow("there has backups of more than one store");
  });

  it("suggests --cluster only if that tells the stores apart", () => {
    expect(() => latestOf("a:1 b:1000000001 a:2")).toThrow("choose with --cluster");
    expect(() => latestOf("a:900 b:7 a:2")).toThrow(/same cluster id; see .* append the name/);
  });

  it("can be chosen by cluster", () => {
    expect(latestOf("ab:1 ab:2 cd:7", "a")).toBe("ab:2");
    expect(() => latestOf("ab:1", "x")).toThrow("there has no backup of cluster x");
  });
});
