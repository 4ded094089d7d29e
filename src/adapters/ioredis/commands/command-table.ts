import { failArity } from "../reply.ts";
import { under } from "../store/layout.ts";
import { type Commands, command } from "./command.ts";
import { HASH_COMMANDS } from "./hashes.ts";
import { KEY_COMMANDS } from "./keys.ts";
import { LIST_COMMANDS } from "./lists.ts";
import { SET_COMMANDS } from "./sets.ts";
import { SORTED_SET_COMMANDS } from "./sorted-sets.ts";
import { STRING_COMMANDS } from "./strings.ts";
import { DATABASE_COMMANDS } from "./whole-database.ts";

const noKeys = { keys: "none" } as const;
/** Libraries read these fields to see whether the server is ready, and which commands it has. */
const info =
  "# Server\r\nredis_version:7.0.0\r\nserver_name:d-engine\r\nloading:0\r\nrole:master\r\n";

const serverCommands: Commands = {
  ping: command(
    { min: 0 },
    async ({ snapshot, layout }, args) => {
      if (args.length > 1) failArity("ping");
      // Health checks use this command, so it must fail while the store cannot be read.
      await snapshot.count(under(layout.garbage));
      return args[0] ?? "PONG";
    },
    noKeys,
  ),
  echo: command(1, (_, [text]) => text, noKeys),
  time: command(
    0,
    ({ nowMs }) => [Math.floor(nowMs / 1000), (nowMs % 1000) * 1000].map(String),
    noKeys,
  ),
  info: command({ min: 0 }, () => info, noKeys),
  auth: command({ min: 1 }, () => "OK", noKeys),
};

/** The commands that do not depend on the state of a connection, by their names in lower case. */
export const COMMANDS: ReadonlyMap<string, Commands[string]> = new Map(
  [
    serverCommands,
    STRING_COMMANDS,
    KEY_COMMANDS,
    DATABASE_COMMANDS,
    HASH_COMMANDS,
    SET_COMMANDS,
    LIST_COMMANDS,
    SORTED_SET_COMMANDS,
  ].flatMap((commands) => Object.entries(commands)),
);
