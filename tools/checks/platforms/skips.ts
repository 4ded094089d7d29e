import { beforeEach } from "vitest";

export const isLinux = process.platform === "linux";
export const isWindows = process.platform === "win32";

/** Skips every test of the enclosing `describe` or file, and shows `reason` in the report. */
export function skipAllIf(condition: boolean, reason: string): void {
  beforeEach(({ skip }) => skip(condition, reason));
}
