/** Ends each message that an operator meets after the loss of a majority. */
export const RESCUE_ADVICE =
  'If a majority of the data directories is permanently lost, stop all members and run "d-engine ' +
  'rescue" on one that has the data; the others then join it with empty directories';
