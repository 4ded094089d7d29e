import { isDeepStrictEqual } from "node:util";
import type { ChangeSource } from "../../../client/api/changes.ts";

/** Follows one part of an engine's status. Listeners hear only of changes to that part. */
export function statusPart<Status, Part>(
  status: ChangeSource<Status>,
  read: (status: Status) => Part,
): ChangeSource<Part> {
  return {
    get current() {
      return read(status.current);
    },
    get ended() {
      return status.ended;
    },
    subscribe(listener) {
      let last = read(status.current);
      return status.subscribe(() => {
        const before = last;
        last = read(status.current);
        if (status.ended || !isDeepStrictEqual(before, last)) listener();
      });
    },
  };
}
