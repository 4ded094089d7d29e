// A process of a shop. It prints each effect of its jobs. In the mode "stuck", packing never ends.
import { SharedEngine } from "../../lib/index.cjs";
import { queue } from "../../lib/jobs.cjs";

const [settings, mode] = process.argv.slice(2);
const engine = await SharedEngine.start(JSON.parse(settings));
const orders = queue(engine.client(), "orders");

orders.work(
  async (job) => {
    const receipt = await job.step("charge", () => {
      console.log("charge");
      return `receipt of ${process.pid}`;
    });
    await job.step("pack", async ({ idempotencyKey }) => {
      console.log(`pack ${idempotencyKey}`);
      if (mode === "stuck") await new Promise(() => undefined);
    });
    const address = await job.waitFor("address");
    await job.step("ship", () => console.log(`ship to ${address}`));
    return receipt;
  },
  { onError: () => undefined },
);
console.log(engine.host.isSelf ? "host" : "guest");
