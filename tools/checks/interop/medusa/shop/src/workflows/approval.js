const sdk = require("@medusajs/framework/workflows-sdk");

const approve = sdk.createStep({ name: "approve", async: true }, async () => undefined);

/** Fails once, so that a delayed job has to continue the workflow. */
const ship = sdk.createStep(
  { name: "ship", maxRetries: 3, retryInterval: 1 },
  async (_, { metadata }) => {
    if (metadata.attempt === 1) throw new Error("planned failure");
    return new sdk.StepResponse("shipped");
  },
);

exports.approval = sdk.createWorkflow("approval", () => {
  approve();
  return new sdk.WorkflowResponse(ship());
});
