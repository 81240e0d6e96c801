/**
 * Derives the changed rows of one table from the numbers of the changed pages. It keeps the shape of the
 * table's b-tree and a hash of each row, and reads only the paths to changed pages again. Comparing the
 * trees, and not just the changed leaves, also finds a change in an overflow page, and the rows of pages that
 * left the tree without being written.
 */
import { assert } from '../../base/assert.ts';
import { treeDepthMax } from '../limits.ts';
import { type Pages, type RowHashes, readBtreePage } from './btree-page.ts';

interface TreeNode {
  readonly page: number;
  readonly overflow: readonly number[];
  readonly rows: RowHashes;
  readonly children: TreeNode[];
  parent: TreeNode | undefined;
}

/** The old rows of pages that changed or left the tree, and the new rows of those that changed or joined. */
export interface TreeChange {
  readonly before: readonly RowHashes[];
  readonly after: readonly RowHashes[];
}

export class TableTree {
  #root: TreeNode | undefined;
  /** By page. An overflow page belongs to the node that has its row. */
  readonly #owners = new Map<number, TreeNode>();
  readonly #seed: number;

  /** Only hashes of the same seed can be compared. */
  constructor(seed: number) {
    this.#seed = seed;
  }

  /**
   * `changed` must have every page that was written since the last call; null stands for all. `pace` is
   * awaited before each page. After a failure the tree must not be used again.
   */
  async update(
    pages: Pages,
    rootPage: number,
    changed: ReadonlySet<number> | null,
    pace: () => Promise<void> | undefined,
  ): Promise<TreeChange> {
    const stale = this.#staleNodes(changed);
    const kept = new Set<TreeNode>();
    const added: TreeNode[] = [];
    const visit = async (page: number, parent: TreeNode | undefined, depth: number): Promise<TreeNode> => {
      const old = this.#owners.get(page);
      if (old?.page === page && !stale.has(old)) {
        kept.add(old);
        old.parent = parent;
        return old;
      }
      assert(depth < treeDepthMax, 'a b-tree has no cycle');
      await pace();
      const { children, rows, overflow } = readBtreePage(pages, page, this.#seed);
      const node: TreeNode = { page, overflow, rows, children: [], parent };
      added.push(node);
      for (const child of children) node.children.push(await visit(child, node, depth + 1));
      return node;
    };
    const oldRoot = this.#root;
    this.#root = await visit(rootPage, undefined, 0);
    const removed = nodesBelow(oldRoot, kept);
    for (const node of removed) for (const page of [node.page, ...node.overflow]) this.#owners.delete(page);
    for (const node of added) for (const page of [node.page, ...node.overflow]) this.#owners.set(page, node);
    return { before: removed.map(({ rows }) => rows), after: added.map(({ rows }) => rows) };
  }

  rows(): RowHashes[] {
    return nodesBelow(this.#root, new Set()).map(({ rows }) => rows);
  }

  /** The nodes that have a changed page at or below them. */
  #staleNodes(changed: ReadonlySet<number> | null): ReadonlySet<TreeNode> {
    if (changed === null) return new Set(this.#owners.values());
    const stale = new Set<TreeNode>();
    for (const page of changed.size < this.#owners.size ? changed : this.#owners.keys()) {
      if (!changed.has(page)) continue;
      for (let node = this.#owners.get(page); node !== undefined && !stale.has(node); node = node.parent)
        stale.add(node);
    }
    return stale;
  }
}

/** In key order, without the subtrees of `except`. */
function nodesBelow(
  node: TreeNode | undefined,
  except: ReadonlySet<TreeNode>,
  into: TreeNode[] = [],
): TreeNode[] {
  if (node === undefined || except.has(node)) return into;
  into.push(node);
  for (const child of node.children) nodesBelow(child, except, into);
  return into;
}

/** Reads the rows of several pages in order. */
export class RowCursor {
  /** Undefined after the last row. */
  rowid: bigint | undefined;
  hash = 0n;
  readonly #pages: readonly RowHashes[];
  #page = 0;
  #at = 0;

  constructor(pages: readonly RowHashes[]) {
    this.#pages = pages;
    this.next();
  }

  next(): void {
    while (this.#pages[this.#page]?.length === this.#at) [this.#page, this.#at] = [this.#page + 1, 0];
    const rows = this.#pages[this.#page];
    this.rowid = rows?.[this.#at++];
    this.hash = rows?.[this.#at++] ?? 0n;
  }
}

/** An updated row is in both. */
export interface RowChanges {
  readonly deleted: readonly bigint[];
  /** The hash of each new row, by rowid. */
  readonly inserted: ReadonlyMap<bigint, bigint>;
}

/** Requires a rowid. Omits rows that only moved between pages. Returns null beyond `max` changes. */
export function changedRows({ before, after }: TreeChange, max: number): RowChanges | null {
  const [old, now] = [new RowCursor(before), new RowCursor(after)];
  const deleted: bigint[] = [];
  const inserted = new Map<bigint, bigint>();
  while (deleted.length <= max && inserted.size <= max) {
    if (old.rowid === now.rowid && old.hash === now.hash) {
      if (old.rowid === undefined) return { deleted, inserted };
      old.next();
      now.next();
    } else if (old.rowid !== undefined && (now.rowid === undefined || old.rowid <= now.rowid)) {
      deleted.push(old.rowid);
      old.next();
    } else if (now.rowid !== undefined) {
      inserted.set(now.rowid, now.hash);
      now.next();
    }
  }
  return null;
}

/** Identifies a set of rows, however they are spread over pages. */
export function digestOf(pages: readonly RowHashes[]): bigint {
  let sum = 0n;
  for (const row = new RowCursor(pages); row.rowid !== undefined; row.next())
    sum = BigInt.asIntN(64, sum + row.hash);
  return sum;
}
