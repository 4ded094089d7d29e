/** A reference to a node or process metric in a PromQL expression. */
export interface MetricUse {
  readonly name: string;
  readonly matchers: readonly LabelMatcher[];
}

export interface LabelMatcher {
  readonly label: string;
  /** The literal values that the expression matches; empty for template variables. */
  readonly values: readonly string[];
}

/** Lists every metric in the expression, with its label matchers. */
export function metricsIn(expression: string): readonly MetricUse[] {
  const pattern = /\b((?:d_engine|nodejs|process)_\w+)(?:\{([^}]*)\})?/g;
  return [...expression.matchAll(pattern)].map(([, name = "", selector = ""]) => ({
    name,
    matchers: [...selector.matchAll(/(\w+)(=~|!=|=)"([^"]*)"/g)].map(([, label = "", , value]) => ({
      label,
      values: value?.includes("$") ? [] : (value ?? "").split("|"),
    })),
  }));
}

/** Lists the labels that the expression groups or joins by. */
export function groupingLabelsIn(expression: string): readonly string[] {
  const lists = expression.matchAll(/\b(?:by|on|ignoring|group_left)\s*\(([^)]*)\)/g);
  return [...lists].flatMap(([, list = ""]) =>
    list.split(",").flatMap((each) => each.trim() || []),
  );
}
