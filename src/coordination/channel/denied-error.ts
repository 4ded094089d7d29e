import { EngineError } from "../../base/errors.ts";

export function deniedError(name: string, right: "read" | "write", isPrefix = false): EngineError {
  const verb = right === "read" ? "subscribe to" : "publish to";
  const what = `${isPrefix ? "channels that begin with" : "channel"} ${JSON.stringify(name)}`;
  const target = isPrefix
    ? `the prefix _coordination/channel/${encodeURIComponent(name)}`
    : "this channel (d-engine role grant-permission --channel)";
  const message = `this user may not ${verb} ${what}: grant one of its roles "${right}" for ${target}`;
  return new EngineError("PERMISSION_DENIED", message);
}
