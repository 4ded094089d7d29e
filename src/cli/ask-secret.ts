import { EngineError } from "../base/errors.ts";

/** Whether stdin and stderr are terminals, so that the user can be prompted. */
export function canAsk(): boolean {
  return process.stdin.isTTY === true && process.stderr.isTTY === true;
}

/** The parts of `process` that a prompt needs. */
export interface Terminal {
  readonly stdin: Pick<
    NodeJS.ReadStream,
    "on" | "off" | "pause" | "resume" | "setEncoding" | "setRawMode"
  >;
  readonly stderr: { write(text: string): unknown };
}

/**
 * Prompts for one line on the terminal without echoing it.
 *
 * @throws EngineError `INVALID_REQUEST` if the user presses Ctrl-C
 */
export async function askSecret(prompt: string, terminal: Terminal = process): Promise<string> {
  const { stdin, stderr } = terminal;
  // Turn off echo before showing the prompt, or the first keystrokes could be visible.
  stdin.setRawMode(true);
  stdin.setEncoding("utf8");
  stdin.resume();
  stderr.write(prompt);
  try {
    return await new Promise((resolve, reject) => {
      let typed = "";
      const onData = (text: string): void => {
        for (const char of text) {
          if (char === "\r" || char === "\n" || char === "\u0004") {
            stdin.off("data", onData);
            resolve(typed);
            return;
          }
          if (char === "\u0003") {
            stdin.off("data", onData);
            reject(new EngineError("INVALID_REQUEST", "no password was entered"));
            return;
          }
          if (char === "\u007f" || char === "\b") typed = typed.slice(0, -1);
          else typed += char;
        }
      };
      stdin.on("data", onData);
    });
  } finally {
    stdin.setRawMode(false);
    stdin.pause();
    stderr.write("\n");
  }
}
