import { expect, it, onTestFinished, vi } from "vitest";
import { onStopSignal } from "./stop-signals.ts";

it("treats Ctrl-Break on Windows as a request to stop", () => {
  const platform = vi.spyOn(process, "platform", "get").mockReturnValue("win32");
  onTestFinished(() => platform.mockRestore());
  const onStop = vi.fn();
  onTestFinished(onStopSignal(onStop));
  process.emit("SIGBREAK", "SIGBREAK");
  expect(onStop).toHaveBeenCalledExactlyOnceWith("SIGBREAK");
});
