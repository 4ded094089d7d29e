import { expect, it, vi } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { logReader } from "./read-log.ts";

it.each([
  { cause: "", replaceLog: async () => undefined },
  { cause: " (no space)", replaceLog: () => Promise.reject(new Error("no space")) },
])("says that a damaged log file could not be removed $cause", async ({ cause, replaceLog }) => {
  const readLog = () => Promise.reject(new EngineError("DATA_CORRUPTION", "1.log is damaged"));
  const error = vi.fn();
  const read = logReader({ readLog, replaceLog }, { error });
  expect(await read(1, 2, 1)).toBeUndefined();
  const report = `1.log is damaged. The file cannot be removed yet${cause}, so the next start`;
  expect(error.mock.calls).toEqual([[expect.stringContaining(report)]]);
});
