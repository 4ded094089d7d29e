/** Whether a column holds labels or text (left-aligned) rather than numbers (right-aligned). */
export function isText(rows: readonly (readonly string[])[], column: number): boolean {
  return column === 0 || rows.every((row) => !/^\**\d/.test(row[column] ?? ""));
}

/** Renders a plain-text table with aligned columns. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [header, ...rows];
  const columns = header.map((_, column) => ({
    isLeft: isText(rows, column),
    width: Math.max(...lines.map((line) => line[column]?.length ?? 0)),
  }));
  const align = (text: string, column: number) => {
    const { isLeft, width } = columns[column]!;
    return isLeft ? text.padEnd(width) : text.padStart(width);
  };
  return lines.map((line) => line.map(align).join("  ").trimEnd()).join("\n");
}

/** Formats a rate with about three significant digits: 123456 -> "123k", 1234567 -> "1.23M". */
export function rate(perSecond: number): string {
  if (perSecond >= 1e6) return `${(perSecond / 1e6).toFixed(2)}M`;
  if (perSecond >= 1e5) return `${Math.round(perSecond / 1e3)}k`;
  if (perSecond >= 1e3) return `${(perSecond / 1e3).toFixed(1)}k`;
  return perSecond.toFixed(0);
}

export function millis(value: number): string {
  if (value >= 100) return value.toFixed(0);
  return value < 10 ? value.toFixed(2) : value.toFixed(1);
}

export function times(value: number): string {
  return value >= 10 ? value.toFixed(1) : value.toFixed(2);
}

export function whole(value: number): string {
  return value.toFixed(0);
}

export function percent(fraction: number): string {
  return `${Math.round(fraction * 100)}%`;
}
