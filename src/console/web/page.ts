import type { SessionAnswer } from "../api-types.ts";
import type { Live } from "./live.ts";
import type { Route } from "./route.ts";

/** The page services that are available to views. */
export interface Page {
  readonly session: SessionAnswer;
  readonly live: Live;
  /** The URL of the view. */
  readonly route: Route;
  /** Shows the outcome of a user action. */
  say(text: string, kind?: "good" | "bad"): void;
  /** Runs a button's action. Shows any error, and prompts for a login if one is needed. */
  attempt(work: () => Promise<void>): void;
}

/** A view, created each time its URL is opened. */
export interface View {
  readonly root: HTMLElement;
  /** Called when new cluster status arrives. */
  refresh?(): void;
  /** Called when the URL changes within the tab. Returns false if that takes a new view. */
  navigate?(): boolean;
  close?(): void;
}
