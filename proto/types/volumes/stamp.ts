/** Identifies the contents of a folder. The node writes it beside the folder. */
export interface VolumeStamp {
  /** Differs between volumes that had the same name one after the other, also in different clusters. */
  readonly uid: string;
  /** From 1. Grows with each move, failover, restore and empty start, and when an unused volume changes its node. */
  readonly generation: number;
}

/** How far the writes to one generation have come. The data's node writes it beside the folder (agent/volumes/marker.ts). */
export interface WriteMark extends VolumeStamp {
  /** From 1. */
  readonly count: number;
  /** By the node's clock, so it orders no copies. */
  readonly atMs: number;
}
