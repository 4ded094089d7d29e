/** Adds a hint about `--` to an "unknown option" error, as the argument may be a key or value. */
export function withDashHint(message: string): string {
  return message.replace(
    /unknown option '(.+?)'/,
    "$&; put -- before keys and values that start with a dash, as in: put -- KEY $1",
  );
}
