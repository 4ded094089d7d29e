import { syncBuiltinESMExports } from "node:module";
import { onTestFinished } from "vitest";

type Call = (...args: unknown[]) => unknown;

/**
 * Makes functions of a built-in module report success to their callbacks with `undefined` instead
 * of `null`, as some of Bun's do, until the test ends. They still do their real work.
 */
export function reportSuccessAsUndefined<M extends object>(module: M, ...names: (keyof M)[]): void {
  for (const name of names) {
    const real = module[name];
    const changed: Call = (...args) => {
      const done = args.pop() as Call;
      const report: Call = (error, ...results) => done(error ?? undefined, ...results);
      return (real as Call)(...args, report);
    };
    const install = (value: unknown): void => {
      Object.defineProperty(module, name, { value });
      syncBuiltinESMExports();
    };
    install(changed);
    onTestFinished(() => install(real));
  }
}
