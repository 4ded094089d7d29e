/*
 * Schedulers agree on most of the cron syntax, but read some expressions differently:
 *
 * | Source              | Fields        | Sunday | Day of month and weekday both given     |
 * | ------------------- | ------------- | ------ | --------------------------------------- |
 * | crontab             | 5             | 0, 7   | either; both if one starts with a star  |
 * | Kubernetes          | 5             | 0      | either                                  |
 * | Spring, node-cron   | seconds first | 0, 7   | both                                    |
 * | NestJS              | seconds first | 0, 7   | either                                  |
 * | Quartz              | seconds first | 1      | not allowed: one of them must be "?"    |
 * | AWS                 | year last     | 1      | not allowed: one of them must be "?"    |
 */

const weekdayNames = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
/** A weekday number, as opposed to a step or the n of "nth weekday". */
const weekdayNumber = /(?<![/#\d])\d+/g;

/**
 * Rewrites an expression so that croner reads it as its source does. Leaves syntax errors to croner.
 * If schedulers disagree about standard syntax, croner's reading stays and `onDoubt` is called.
 *
 * @throws Error if the expression has the syntax of Quartz or AWS, and might be misread
 */
export function forCroner(expression: string, onDoubt: (why: string) => void): string {
  const given = expression.trim().split(/\s+/);
  if (given.length !== 5 && given.length !== 6) return expression;
  const fields = isAws(given) ? fromAws(given) : given;
  // croner treats a step of 1 as a restriction, and a range from Sunday to Sunday as a whole week.
  const [day = "", month = "", weekday = ""] = fields.slice(-3).map((field) => {
    return field.replace(/^\*\/1$/, "*").replace(/\bSUN-SUN\b/gi, "SUN");
  });
  const hasSeconds = fields.length === 6;
  if (hasSeconds && day === "?") checkQuartzWeekday(weekday);
  if (hasSeconds && weekday.includes("*/")) {
    onDoubt(
      `the weekday ${weekday} counts from Sunday here, but from Monday in Spring; ` +
        "write the names instead",
    );
  }
  if (isRestricted(day) && isRestricted(weekday)) {
    const doubt = doubtAboutDays(day, weekday, hasSeconds);
    if (doubt !== undefined) onDoubt(doubt);
  }
  return [...fields.slice(0, -3), day, month, weekday].join(" ");
}

/** With seconds first, a "?" in these positions would be an hour or a month. */
function isAws(fields: readonly string[]): boolean {
  return fields.length === 6 && (fields[2] === "?" || fields[4] === "?");
}

function fromAws(fields: readonly string[]): string[] {
  const [weekday = "", year] = fields.slice(4);
  if (year !== "*") {
    throw new Error('the "?" makes it an AWS expression, whose last field (the year) must be "*"');
  }
  return [...fields.slice(0, 4), withNames(weekday, 1)];
}

function checkQuartzWeekday(weekday: string): void {
  // These numbers select the whole week in both.
  if (weekday === "1-7" || weekday.search(weekdayNumber) === -1) return;
  throw new Error(
    `the weekday ${weekday} means ${withNames(weekday, 1)} in Quartz but ` +
      `${withNames(weekday, 0)} in Spring; write the names instead`,
  );
}

function doubtAboutDays(day: string, weekday: string, hasSeconds: boolean): string | undefined {
  if (weekday.startsWith("+")) return undefined;
  if (!hasSeconds && !day.startsWith("*") && !weekday.startsWith("*")) return undefined;
  const either = hasSeconds ? "leave out the seconds" : 'use a range instead of "*"';
  return (
    "it runs when either the day of the month or the weekday matches, but some schedulers " +
    `require both; write the weekday as +${weekday} to require both, or ${either} to accept either`
  );
}

/** Replaces weekday numbers with names. A number that is out of range becomes invalid. */
function withNames(weekday: string, sunday: 0 | 1): string {
  const names = sunday === 0 ? [...weekdayNames, "SUN"] : weekdayNames;
  return weekday.replace(
    weekdayNumber,
    (number) => names[Number(number) - sunday] ?? `<${number}>`,
  );
}

function isRestricted(field: string): boolean {
  return field !== "*" && field !== "?";
}
