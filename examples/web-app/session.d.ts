import "express-session";

/** Tells TypeScript what the application keeps in a session. */
declare module "express-session" {
  interface SessionData {
    views: number;
  }
}
