import { EngineError } from "../base/errors.ts";
import { ENGINE_DEFAULTS } from "../member/server/settings/options.ts";

type Limits = Readonly<Record<string, number>>;

/** Returns the value of each limit: as given in `settings`, or else its default. */
export function limitsOf(settings: object): Limits {
  const limits = Object.entries(ENGINE_DEFAULTS)
    .filter(([name, value]) => name.endsWith("Max") && typeof value === "number")
    .map(([name, value]) => [name, Reflect.get(settings, name) ?? value]);
  return Object.fromEntries(limits);
}

/**
 * If `error` names a limit for which the caller asked for another value than the one in force,
 * returns a copy that says so. `whose` describes where the limits in force come from.
 */
export function explainLimit(
  error: EngineError,
  asked: Limits,
  inForce: Limits,
  whose: string,
): EngineError {
  const text = error.message.toLowerCase().replaceAll("_", "");
  const name = Object.keys(asked).find((one) => {
    return one in inForce && inForce[one] !== asked[one] && text.includes(one.toLowerCase());
  });
  if (name === undefined) return error;
  const message =
    `${error.message}; the settings of ${whose} are in force: ${name} is ${inForce[name]} ` +
    `there, not ${asked[name]} as here, so give every process the same settings`;
  const explained = new EngineError(error.code, message, error);
  explained.stack = `${error.stack}`.replace(error.message, () => message);
  return explained;
}
