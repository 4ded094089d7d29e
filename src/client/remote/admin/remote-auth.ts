import { auth, create, fromBinary, toBinary } from "../../../wire/proto/index.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import { type AuthAdmin, type AuthPort, PortAuthAdmin } from "../../api/admin/auth-admin.ts";
import { type ConnectOptions, resolveConnectOptions } from "../../connections/connect-options.ts";
import { clusterPorts } from "../../connections/default-ports.ts";
import { AdminCaller } from "./admin-caller.ts";

/**
 * Creates a client that manages the users and roles of the cluster at `endpoints`. The client
 * connects on the first call.
 *
 * @throws EngineError `INVALID_ADDRESS` or `INVALID_REQUEST` for invalid arguments
 * @example
 * await using auth = connectAuth(["127.0.0.1:9081"], { user: "root", password });
 * await auth.addRole("readers");
 * await auth.grantPermission("readers", "read", { prefix: "config/" });
 */
export function connectAuth(endpoints: readonly string[], options: ConnectOptions = {}): AuthAdmin {
  return new PortAuthAdmin(connectAuthPort(endpoints, options));
}

/**
 * Creates the transport used by `connectAuth`. A function is asked for the endpoints at each attempt.
 * @internal
 */
export function connectAuthPort(
  endpoints: readonly string[] | (() => readonly string[]),
  options: ConnectOptions,
): AuthPort {
  const source = typeof endpoints === "function" ? endpoints : undefined;
  const resolved = resolveConnectOptions(
    typeof endpoints === "function" ? endpoints() : endpoints,
    options,
  );
  const caller = new AdminCaller(resolved, clusterPorts(resolved), source);
  const { change, describe } = auth.AuthService.method;
  return {
    change: (request, options) =>
      caller.run(
        {
          operation: "write",
          route: "leader",
          path: pathOf(change),
          body: toBinary(auth.ChangeRequestSchema, create(auth.ChangeRequestSchema, request)),
          decode: (body) => fromBinary(auth.ChangeResponseSchema, body),
        },
        options,
      ),
    describe: (options) =>
      caller.run(
        {
          operation: "read",
          route: "leader",
          path: pathOf(describe),
          body: new Uint8Array(0),
          decode: (body) => fromBinary(auth.DescribeResponseSchema, body),
        },
        options,
      ),
    close: async () => caller.close(),
  };
}
