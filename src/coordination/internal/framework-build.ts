/**
 * Whether a framework runs the application's modules only to inspect or prerender them. It kills
 * such a process or thread without warning, and the code in it has not been deployed.
 */
export function isFrameworkBuild(): boolean {
  return process.env.NEXT_PHASE === "phase-production-build" || !!process.env.SVELTEKIT_FORK;
}

/**
 * Whether this is a short-lived helper that the development server of Next.js has started. Version 15
 * runs it through its copy of jest-worker, without the variable.
 */
export function isFrameworkHelper(): boolean {
  const program = process.argv[1] ?? "";
  return !!process.env.IS_NEXT_WORKER || /next.dist.compiled.jest-worker/.test(program);
}

let hasWarned = false;

/** Whether this process must not take jobs or scheduled runs. Says so once, naming `what`. */
export function isSkippedByBuild(what: string): boolean {
  if (!isFrameworkBuild()) return isFrameworkHelper();
  if (hasWarned) return true;
  hasWarned = true;
  process.emitWarning(
    `${what} does not run during a build. To avoid this warning, start it inside ` +
      'runInBackground from "d-engine/framework"',
    { code: "D_ENGINE_BUILD" },
  );
  return true;
}
