import fs from "node:fs";
import { dirname } from "node:path";

/*
 * Node.js keeps the result of a thread's last `stat` in one shared array. While that result is a socket
 * or a named pipe, `realpathSync` stops following symbolic links (nodejs/node#51142). Under pnpm, the
 * application's next import would then load a package twice, or miss its dependencies. So these calls
 * overwrite such a result, and `npm run verify` refuses their originals everywhere else.
 */

function overwritingSocket(name: "statSync" | "lstatSync"): fs.StatSyncFn {
  return ((path: string, options?: fs.StatSyncOptions) => {
    const stats = fs[name](path, options);
    if (stats?.isSocket() || stats?.isFIFO()) overwriteLastStat(path);
    return stats;
  }) as fs.StatSyncFn;
}

function overwriteLastStat(path: string): void {
  const parent = dirname(path);
  // An unreadable parent must not replace the caller's error. The call has then found no socket.
  if (fs.existsSync(parent)) fs.statSync(parent, { throwIfNoEntry: false });
}

/** The synchronous calls of `node:fs` that `stat` a path, made safe for the application's imports. */
export const filesSync = {
  stat: overwritingSocket("statSync"),
  lstat: overwritingSocket("lstatSync"),
  rm(path: string, options?: fs.RmOptions): void {
    try {
      fs.rmSync(path, options);
    } finally {
      overwriteLastStat(path);
    }
  },
};
