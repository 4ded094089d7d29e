import type { CliIo, TerminalSize } from "../cli-io.ts";
import { terminalSafe } from "../printable.ts";

const ESC = "\u001b[";
/** Switches to the alternate screen and hides the cursor. Leaving restores the old content. */
const enter = `${ESC}?1049h${ESC}?25l`;
const leave = `${ESC}?25h${ESC}?1049l`;
const home = `${ESC}H`;
const clearLine = `${ESC}K`;
const clearBelow = `${ESC}J`;

/** Redraws lines in place on a terminal. */
export class LiveScreen {
  readonly #io: CliIo;
  /** Leaves the alternate screen. Also runs on `exit`, in case of a second Ctrl-C. */
  readonly #leave = (): void => this.#write(leave);

  constructor(io: CliIo) {
    this.#io = io;
    this.#write(enter);
    process.once("exit", this.#leave);
  }

  /** Draws the lines. Those that do not fit on the screen are replaced with a count. */
  draw(lines: readonly string[], { rows }: TerminalSize): void {
    const fits = lines.length <= rows;
    const shown = fits ? lines : [...lines.slice(0, rows - 1), `… ${lines.length - rows + 1} more`];
    const text = shown.map((line) => `${terminalSafe(line)}${clearLine}`).join("\r\n");
    this.#write(`${home}${text}${clearBelow}`);
  }

  close(): void {
    process.off("exit", this.#leave);
    this.#leave();
  }

  /** Writes bytes, because control characters in text would be escaped. */
  #write(text: string): void {
    this.#io.out(Buffer.from(text));
  }
}
