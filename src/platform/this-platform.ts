import type { Platform } from "./platform.ts";
import { bsd, linux, macOs, unix } from "./unix/unix-platforms.ts";
import { windows } from "./windows/windows-platform.ts";

/** Returns the implementation for a value of `process.platform`. */
export function platformNamed(name: NodeJS.Platform): Platform {
  switch (name) {
    case "linux":
      return linux;
    case "darwin":
      return macOs;
    case "win32":
      return windows;
    case "freebsd":
    case "netbsd":
    case "openbsd":
      return bsd;
    default:
      return unix;
  }
}

/** Looks the platform up on every call, so that tests can run another system's code. */
export function thisPlatform(): Platform {
  return platformNamed(process.platform);
}
