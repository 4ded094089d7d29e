import { authRights } from "@d-engine/codec";
import { isOneOf, isOptions, isSecret, isText } from "../arguments/checks.js";
import { declareCall } from "../arguments/declare-call.js";
import { CALL_CHECKS, type CallOptions } from "../client-types.js";
import { isKeys } from "../key-selection.js";

const options = isOptions<CallOptions>(CALL_CHECKS);
const newUser = isOptions<CallOptions & { readonly password?: string }>({
  ...CALL_CHECKS,
  password: isSecret,
});
const [name, user, role, id] = [isText, isText, isText, isText];
const keys = isKeys;

/** Argument checks for the `AuthAdmin` methods. */
export const AUTH_CALLS = {
  describe: declareCall("describe", { options }),
  enable: declareCall("enable", { options }),
  disable: declareCall("disable", { options }),
  addUser: declareCall("addUser", { name, options: newUser }),
  deleteUser: declareCall("deleteUser", { name, options }),
  setPassword: declareCall("setPassword", { name, password: isSecret, options }),
  grantRole: declareCall("grantRole", { user, role, options }),
  revokeRole: declareCall("revokeRole", { user, role, options }),
  addRole: declareCall("addRole", { name, options }),
  deleteRole: declareCall("deleteRole", { name, options }),
  grantPermission: declareCall("grantPermission", {
    role,
    right: isOneOf(...authRights),
    keys,
    options,
  }),
  revokePermission: declareCall("revokePermission", { role, keys, options }),
  createToken: declareCall("createToken", { user, id, options }),
  deleteToken: declareCall("deleteToken", { user, id, options }),
} as const;
