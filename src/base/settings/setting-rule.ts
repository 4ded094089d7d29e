/** The values that a setting accepts. */
export type SettingRule =
  | {
      readonly kind: "integer" | "number";
      readonly min: number;
      readonly max: number;
      /** The value must be a multiple of this. */
      readonly step?: number;
    }
  | { readonly kind: "choice"; readonly choices: readonly (string | boolean)[] }
  | {
      readonly kind: "text";
      /** Whether a list of strings, with gaps, is accepted too. */
      readonly allowsList?: boolean;
    };

export type SettingRules<Settings> = { readonly [K in keyof Settings]: SettingRule };

/** Returns why a value is invalid, as text to follow the setting's name, or else `undefined`. */
export function problemOf(rule: SettingRule, value: unknown): string | undefined {
  if (fits(rule, value)) return undefined;
  // The list may hold secrets.
  const isList = rule.kind === "text" && rule.allowsList && Array.isArray(value);
  return `must be ${demandOf(rule)}, got ${isList ? "a list with other values" : shownSetting(value)}`;
}

/** Describes the values that a rule accepts, as text to follow "must be". */
export function demandOf(rule: SettingRule): string {
  switch (rule.kind) {
    case "text":
      return rule.allowsList ? "a string, or a list of strings" : "a string";
    case "choice":
      return `one of ${rule.choices.map(shownSetting).join(", ")}`;
    default: {
      const { kind, min, max, step } = rule;
      const one = kind === "integer" ? "an integer" : "a number";
      return `${step === undefined ? one : `a multiple of ${step}`} from ${min} to ${max}`;
    }
  }
}

/** Formats a setting's value for an error message. */
export function shownSetting(value: unknown): string {
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}

function fits(rule: SettingRule, value: unknown): boolean {
  switch (rule.kind) {
    case "text":
      if (rule.allowsList && Array.isArray(value))
        return value.every((one) => one === undefined || typeof one === "string");
      return typeof value === "string";
    case "choice":
      return rule.choices.some((choice) => choice === value);
    default: {
      const { kind, min, max, step = 1 } = rule;
      if (typeof value !== "number" || !(value >= min && value <= max)) return false;
      return kind === "number" || Number.isInteger(value / step);
    }
  }
}

/** A rule for integers from `min` to `max` inclusive that are multiples of `step`. */
export function integer(min: number, max: number, step?: number): SettingRule {
  return { kind: "integer", min, max, ...(step === undefined ? {} : { step }) };
}

export function number(min: number, max: number): SettingRule {
  return { kind: "number", min, max };
}

export function choice(...choices: readonly (string | boolean)[]): SettingRule {
  return { kind: "choice", choices };
}
