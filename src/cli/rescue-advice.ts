/** Ends each message that an operator meets after the loss of a majority. */
export const RESCUE_ADVICE =
  'if a majority of the data directories is permanently lost, see "d-engine rescue --help"';
