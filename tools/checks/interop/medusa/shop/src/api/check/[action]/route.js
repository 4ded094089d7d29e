const { StepResponse } = require("@medusajs/framework/workflows-sdk");

const workflowId = "approval";

/** Each action gets Medusa's container and an id. */
const actions = {
  remember: (scope, id) => scope.resolve("cache").set(id, { id }, 3_600),
  recall: (scope, id) => scope.resolve("cache").get(id),
  async begin(scope, transactionId) {
    await scope.resolve("workflows").run(workflowId, { transactionId });
  },
  follow: (scope, transactionId) =>
    scope.resolve("workflows").subscribe({
      workflowId,
      transactionId,
      subscriber: ({ eventType }) => console.log(`CHECK ${eventType} ${transactionId}`),
    }),
  async approve(scope, transactionId) {
    await scope.resolve("workflows").setStepSuccess({
      idempotencyKey: { action: "invoke", workflowId, transactionId, stepId: "approve" },
      stepResponse: new StepResponse("approved"),
    });
  },
};

exports.POST = async ({ params, scope, body }, response) => {
  response.json({ result: await actions[params.action](scope, body.id) });
};
