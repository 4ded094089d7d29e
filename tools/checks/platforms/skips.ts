import { existsSync } from "node:fs";
import { beforeEach } from "vitest";

export const isLinux = process.platform === "linux";
export const isWindows = process.platform === "win32";
export const isWine = isWindows && existsSync("C:/windows/system32/winecfg.exe");

/** Skips every test of the enclosing `describe` or file, and shows `reason` in the report. */
export function skipAllIf(condition: boolean, reason: string): void {
  beforeEach(({ skip }) => skip(condition, reason));
}
