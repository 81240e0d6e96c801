/**
 * Builds a graph in which a greedy search finds a point's nearest neighbours from any start, by the Vamana
 * algorithm of DiskANN: each point is searched for, and linked with the nearest ones that lie in different
 * directions. It is pure and deterministic.
 */

export interface Edge {
  readonly to: number;
  readonly distance: number;
}

/** The points that a search keeps. */
const beamWidth = 48;
/** A neighbour makes an edge redundant if it is this much nearer to the edge's end. */
const slack = 1.2;

const byDistance = (one: Edge, other: Edge): number => one.distance - other.distance;

/** The edges of each point. `between` is never negative or NaN, and `edgesMax` is at least 2. */
export function neighbourGraph(
  count: number,
  edgesMax: number,
  between: (one: number, other: number) => number,
): Edge[][] {
  const graph = Array.from({ length: count }, (): Edge[] => []);
  // One edge is left for the ring.
  const degree = edgesMax - 1;
  const order = shuffled(count);
  const seenBy = new Int32Array(count).fill(-1);
  const edgesOf = (point: number): Edge[] => graph[point] as Edge[];

  /** The points that a search for `point` has visited. */
  const search = (point: number, start: number): Edge[] => {
    const beam: Edge[] = [];
    const visited = new Set<Edge>();
    const consider = (to: number): void => {
      if (seenBy[to] === point) return;
      seenBy[to] = point;
      const distance = between(point, to);
      beam.splice(beam.findLastIndex(each => each.distance <= distance) + 1, 0, { to, distance });
      if (beam.length > beamWidth) beam.pop();
    };
    consider(start);
    for (let next = beam[0]; next !== undefined; next = beam.find(each => !visited.has(each))) {
      visited.add(next);
      for (const { to } of edgesOf(next.to)) consider(to);
    }
    return [...visited];
  };

  /** Edges that no nearer one covers come first, so that a dense cluster keeps its ways out. */
  const pruned = (candidates: Edge[]): Edge[] => {
    const kept = new Set<Edge>();
    candidates.sort(byDistance);
    for (const factor of [1, slack])
      for (const edge of candidates) {
        if (kept.size === degree) break;
        if (kept.has(edge)) continue;
        const covers = (each: Edge): boolean =>
          each.distance <= edge.distance && factor * between(each.to, edge.to) <= edge.distance;
        if (!kept.values().some(covers)) kept.add(edge);
      }
    return [...kept];
  };

  for (const point of order.subarray(1)) {
    graph[point] = pruned(search(point, order[0] as number));
    // Pruning is the greater part of the work, so a point may exceed its degree for a while.
    for (const { to, distance } of edgesOf(point))
      if (edgesOf(to).push({ to: point, distance }) > 1.5 * degree) graph[to] = pruned(edgesOf(to));
  }
  // A ring in random order makes every point reachable from every other, and gives each a long edge.
  for (const [at, point] of order.entries()) {
    if (edgesOf(point).length > degree) graph[point] = pruned(edgesOf(point));
    const to = order[(at + 1) % count] as number;
    if (to !== point && edgesOf(point).every(edge => edge.to !== to))
      edgesOf(point).push({ to, distance: between(point, to) });
  }
  return graph;
}

/** Rows are often stored by topic, and early points should cover all topics. */
function shuffled(count: number): Int32Array {
  const rankOf = (point: number): number => Math.sin(point + 1) * 1e6 - Math.floor(Math.sin(point + 1) * 1e6);
  return Int32Array.from({ length: count }, (_, point) => point).sort((a, b) => rankOf(a) - rankOf(b));
}
