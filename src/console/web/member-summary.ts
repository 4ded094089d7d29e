import type { MemberEntry } from "../api-types.ts";
import { count, duration } from "./format.ts";

export type Tone = "leads" | "fine" | "behind" | "gone";

interface MemberSummary {
  readonly tone: Tone;
  readonly role: string;
  /** Describes the member's lag relative to the leader. */
  readonly lag: string;
}

/** Lag threshold: more entries than a busy cluster normally has in flight. */
const behindEntries = 10_000;
/** Heartbeats are sent several times a second, so this much silence means trouble. */
const silentMs = 3_000;

/** Summarizes a member's state for its card. */
export function summarizeMember(member: MemberEntry, leaderId: number | null): MemberSummary {
  const { id, status, lagEntries, problem } = member;
  const role = roleOf(member);
  if (id === leaderId && problem === null)
    return { tone: "leads", role: "leader", lag: "accepts writes" };
  const silence = member.silentMs ?? 0;
  if (problem !== null || silence > silentMs) {
    const since = silence > silentMs ? ` for ${duration(silence)}` : "";
    return { tone: "gone", role, lag: `no answer${since}` };
  }
  if (leaderId === null) return { tone: "behind", role, lag: "has no leader" };
  if (lagEntries === null) return { tone: "fine", role, lag: "follows" };
  const tone = lagEntries > behindEntries ? "behind" : "fine";
  const kind = status === "active" ? "" : ", does not vote";
  return {
    tone,
    role,
    lag: `${lagEntries === 0 ? "up to date" : `${count(lagEntries)} entries behind`}${kind}`,
  };
}

function roleOf({ role, status }: MemberEntry): string {
  if (role === "preCandidate") return "candidate";
  return role ?? (status === "active" ? "voter" : "learner");
}
