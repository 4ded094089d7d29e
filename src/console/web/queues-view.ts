import type { QueueList } from "../queue-types.ts";
import { call } from "./api.ts";
import { element, emptyState, note, update } from "./element.ts";
import { jobView } from "./job-view.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { queueLink } from "./queue-links.ts";
import { queueTable } from "./queue-table.ts";
import { queueView } from "./queue-view.ts";

/** Opens the list of queues, a queue or a job, as the URL says. */
export function queuesView(page: Page): View {
  const [tab, name, id] = page.route.path;
  if (!name) return listView(page);
  const queue = { kind: tab === "bullmq" ? tab : "jobs", name } as const;
  return id ? jobView(page, queue, id) : queueView(page, queue);
}

function listView(page: Page): View {
  return pollingView(page, async (root) => {
    const { queues, unreadable, denied, more } = await call<QueueList>("queue-list");
    const notes = [
      ...unreadable.map((queue) =>
        element(
          "p",
          { class: "banner bad" },
          queueLink(queue),
          ` cannot be read: ${queue.message}.`,
        ),
      ),
      ...denied.map((kind) => note(`You have no permission to list _coordination/${kind}/.`)),
      ...(more ? [note("The list is truncated. d-engine queue list shows more.")] : []),
    ];
    if (queues.length + notes.length > 0) {
      update(
        root,
        element("div", { class: "stack" }, queues.length > 0 && queueTable(queues), ...notes),
      );
      return;
    }
    const text = "This page lists the queues of d-engine/jobs and of the BullMQ backend.";
    update(root, emptyState("There are no queues", element("p", {}, text)));
  });
}
