import { isEngineError } from "../../base/errors.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { AuthenticateRequestSchema, AuthenticateResponseSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";

/** Exchanges a password for a token. Native d-engine clients get the same tokens. */
export function serveAuthenticate(etcd: EtcdNode): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    const { name: user, password } = decodeRequest(AuthenticateRequestSchema, bytes);
    // Do a linearizable read first so that this node is up to date, because a client that is told
    // that authentication is off will continue without a token.
    await etcd.read(false, { caller, timeoutMs }, () => undefined);
    const { users } = etcd.setup;
    const token = await users.logIn({ user, password }, { signal, timeoutMs }).catch((error) => {
      const isWrong =
        isEngineError(error, "UNAUTHENTICATED") || isEngineError(error, "INVALID_REQUEST");
      throw isWrong ? refusal("authFailed") : error;
    });
    if (token === "") throw refusal("authOff");
    const schema = AuthenticateResponseSchema;
    return { body: toBinary(schema, create(schema, { header: etcd.headerMessage(), token })) };
  };
}
