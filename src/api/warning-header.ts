/** The header with the warning of an export. A header carries only ASCII, and a warning may name any path. */
export const warningHeader = 'obstandby-warning';

/** Percent-encodes only what a header cannot carry, so that the rest stays readable. */
export const encodeWarning = (text: string): string =>
  text.toWellFormed().replaceAll(/[^ -$&-~]+/g, encodeURIComponent);

export const decodeWarning = (value: string): string =>
  value.replaceAll(/(?:%[\dA-F]{2})+/g, decodeURIComponent);
