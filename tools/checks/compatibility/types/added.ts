/**
 * The names that users get with the next release, by the entry point of the published package. Each
 * will be supported in every later release. A name that only our own packages need belongs in `./internal`.
 */
export const ADDED: Readonly<Record<string, readonly string[]>> = {
  "d-engine": ["PagesOptions", "PermissionTarget"],
  "d-engine/client": ["PagesOptions", "PermissionTarget"],
  "d-engine/console": ["consoleFetchHandler", "jobMetrics"],
  "d-engine/framework": ["BackgroundOptions", "runInBackground", "startEngine"],
  "d-engine/jobs": [
    "CancelOptions",
    "FailureGroup",
    "FailureReport",
    "FailuresOptions",
    "JobCanceledError",
    "OutputEvent",
    "OutputOptions",
    "PostOptions",
    "RetryAllOptions",
    "RetryOptions",
    "RunAllNowOptions",
    "SearchOptions",
    "SearchPage",
    "StepContext",
    "StepDefaults",
    "StepFailedError",
    "StepResult",
  ],
};
