import { expect, it } from "vitest";
import { storageError } from "./storage-errors.ts";

it.each([
  { errno: "EIO", blamesDisk: true },
  ...[
    "EMFILE",
    "ENFILE",
    "ENOMEM",
    "EFBIG",
    "ENOENT",
    "EISDIR",
    "EBUSY",
    "ENOSYS",
    "ERR_ACCESS_DENIED",
  ].map((errno) => ({ errno, blamesDisk: false })),
])(
  "decides whether the error message for $errno blames the disk ($blamesDisk)",
  ({ errno, blamesDisk }) => {
    const { message } = storageError(
      "writing",
      "/data/log",
      Object.assign(new Error(errno), { code: errno }),
    );
    expect(message).toMatch(/^writing \/data\/log /);
    expect(message.includes("disk")).toBe(blamesDisk);
  },
);

it("does not claim that a disk error stops the node", () => {
  const error = Object.assign(new Error("EIO"), { code: "EIO" });
  expect(storageError("writing", "/data/1.pages", error).message).not.toContain("stops");
});
