import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { checkBucketName } from "./check-bucket-name.ts";

const empty = () => ({ list: async () => [] });
const used = () => ({ list: async () => [{ name: "backup", bytes: 1 }] });
const down = () => ({ list: () => Promise.reject(new EngineError("STORAGE_IO_ERROR", "down")) });

describe("a mistyped bucket or prefix", () => {
  it.each(["s3://abc/app ", "s3://abc/$APP/", "s3://undefined/app", 's3://abc/app"'])(
    "is refused if it has no backups: %j",
    async (to) => {
      await expect(checkBucketName(to, empty, () => true)).rejects.toThrow("backupTo has");
      await expect(checkBucketName(to, down, () => false)).rejects.toThrow("cannot be listed");
    },
  );

  it("is used with a warning if it may have backups", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    await checkBucketName("s3://abc/a ", used, () => false);
    await checkBucketName("s3://abc/b ", down, () => true);
    await checkBucketName(
      "s3://abc/my app",
      () => expect.unreachable(),
      () => false,
    );
    expect(warn).toHaveBeenCalledTimes(2);
  });
});
