/**
 * Whether to wake the lagging members of a quiet group, so that they stop holding back the progress reported
 * for the others. If most of a large group lag, their server is slow, and waking them would only add load.
 */
export const areOutliers = (lagging: number, members: number, few: number): boolean =>
  lagging <= few || 2 * lagging <= members;
