const svg = "http://www.w3.org/2000/svg";

/** Draws a line from the leader to each other member, underneath the cards. */
export function drawLinks(topology: HTMLElement): void {
  topology.querySelector("svg")?.remove();
  const leader = topology.querySelector<HTMLElement>(".leader-row .member");
  const others = topology.querySelectorAll<HTMLElement>(".others .member");
  if (leader === null || leader.classList.contains("none")) return;
  const area = topology.getBoundingClientRect();
  const from = leader.getBoundingClientRect();
  const lines = document.createElementNS(svg, "svg");
  lines.setAttribute("aria-hidden", "true");
  for (const other of others) {
    const to = other.getBoundingClientRect();
    const [x1, y1] = [from.left + from.width / 2 - area.left, from.bottom - area.top];
    const [x2, y2] = [to.left + to.width / 2 - area.left, to.top - area.top];
    const middle = y1 + Math.min(20, (y2 - y1) / 2);
    const line = document.createElementNS(svg, "path");
    line.setAttribute("d", `M${x1} ${y1}V${middle}H${x2}V${y2}`);
    line.setAttribute("class", other.dataset.tone ?? "");
    lines.append(line);
  }
  topology.prepend(lines);
}
