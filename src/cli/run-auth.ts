import type { AuthAdmin } from "../client/api/admin/auth-admin.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT } from "./exit-codes.ts";
import type { Finish } from "./finish.ts";
import { type RemoteOptions, withAuth } from "./remote-options.ts";

/** Returns a helper that applies a user or role change and prints the `done` message. */
export function authChanges(io: CliIo, finish: Finish) {
  return (
    options: RemoteOptions,
    done: string,
    use: (auth: AuthAdmin) => Promise<void>,
  ): Promise<void> =>
    finish("writes", options, async () => {
      await withAuth(options, use);
      io.out(options.json ? "{}\n" : `ok, ${done}\n`);
      return EXIT.ok;
    });
}
