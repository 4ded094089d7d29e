export interface Bar {
  readonly name: string;
  readonly value: number;
  /** The value as it is printed after the bar. */
  readonly text: string;
  readonly isOurs: boolean;
}

/** A group of bars with a scale of its own, because loads differ by orders of magnitude. */
export interface Panel {
  readonly title: string;
  readonly bars: readonly Bar[];
}

/** In pixels. */
const size = { margin: 16, title: 44, panel: 412, name: 162, bar: 160, line: 21, gap: 34 } as const;
const columns = 2;

/** The chart paints its own background, so it is readable even if the page has the other theme. */
const style = `<style>
.back{fill:#ffffff}text{fill:#1f2328}.ours{fill:#0072b2}.theirs{fill:#a5adb6}
@media (prefers-color-scheme:dark){.back{fill:#0d1117}text{fill:#e6edf3}.ours{fill:#56b4e9}.theirs{fill:#656c76}}
</style>`;

/** Draws an SVG of horizontal bars, with two panels in each row. */
export function drawBarChart(title: string, panels: readonly Panel[]): string {
  const drawn: string[] = [];
  let top: number = size.title;
  for (let first = 0; first < panels.length; first += columns) {
    const row = panels.slice(first, first + columns);
    drawn.push(...row.flatMap((panel, at) => drawPanel(panel, size.margin + at * size.panel, top)));
    top += size.gap + size.line * Math.max(...row.map(({ bars }) => bars.length));
  }
  const width = 2 * size.margin + columns * size.panel;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${top}" viewBox="0 0 ${width} ${top}" font-family="sans-serif" font-size="13">`,
    `<title>${escaped(title)}</title>`,
    style,
    `<rect class="back" width="${width}" height="${top}"/>`,
    text(size.margin, 26, title, ' font-size="16"'),
    ...drawn,
    "</svg>\n",
  ].join("\n");
}

function drawPanel({ title, bars }: Panel, left: number, top: number): string[] {
  const longest = Math.max(...bars.map(({ value }) => value));
  const start = left + size.name;
  return [
    text(left, top + 13, title, ' font-weight="bold"'),
    ...bars.flatMap((bar, at) => {
      const y = top + size.line * (at + 1);
      const width = Math.max(1, Math.round((size.bar * bar.value) / longest));
      const kind = bar.isOurs ? "ours" : "theirs";
      return [
        text(left, y + 12, bar.name),
        `<rect class="${kind}" x="${start}" y="${y}" width="${width}" height="15"/>`,
        text(start + width + 6, y + 12, bar.text),
      ];
    }),
  ];
}

function text(x: number, y: number, content: string, attributes = ""): string {
  return `<text x="${x}" y="${y}"${attributes}>${escaped(content)}</text>`;
}

function escaped(content: string): string {
  return content.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
