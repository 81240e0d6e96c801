/**
 * Whether the lagging members of a quiet group should be woken, so that they stop holding back what is stated for the others.
 *
 * If most of a large group lag, their server is late. Waking them would improve no statement, and their cost would keep it late.
 */
export const areOutliers = (lagging: number, members: number, few: number): boolean =>
  lagging <= few || 2 * lagging <= members;
