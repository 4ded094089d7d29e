import type { SessionView } from "./sessions/session-table.ts";
import type { StoreState } from "./store-state.ts";

/**
 * Returns the part of a state that is equal on all healthy members (rule: stable-outcomes). It omits
 * the message of each stored refusal: releases have reworded those, so a member that restores an old
 * snapshot keeps the old text, while one that replays the log produces the new text.
 */
export function comparableState(state: StoreState): StoreState {
  const { sessions } = state;
  const withoutMessages: SessionView = {
    sessions: () => sessions.sessions(),
    *outcomes(session) {
      for (const [sequence, stored] of sessions.outcomes(session)) {
        const refusal = stored.refusal && { code: stored.refusal.code, message: "" };
        yield [sequence, { ...stored, refusal }];
      }
    },
  };
  return { ...state, sessions: withoutMessages };
}
