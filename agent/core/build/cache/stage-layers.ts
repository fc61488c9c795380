import type { StoredImage } from '../../image/image-table.ts';
import type { HistoryEntry } from '../../image/oci.ts';

/** The files and the history of a BuildKit stage. A stage that starts from it continues with this value. */
export interface StageLayers {
  /** The image that the first of these stages starts from; undefined for `scratch`. */
  readonly origin: StoredImage | undefined;
  /** The result of the last instruction that changed files. */
  readonly result: StoredImage | undefined;
  /** Identifies the layers of `origin` and all instructions that changed files since. */
  readonly key: string;
  /** The instructions since `origin`, without times. */
  readonly history: readonly HistoryEntry[];
  /** False if `--no-cache` applies to the stage or to one that it starts from. */
  readonly usesCache: boolean;
}

/** The time of an image that has neither a base nor files. */
const NO_TIME = new Date(0).toISOString();

/**
 * Returns the history of a stage's image and its time of creation. As in BuildKit, an instruction that changes no files has
 * the time of a neighbouring layer, so that equal layers and instructions always give the same image id. Pure.
 */
export function datedHistory({ origin, result, history }: StageLayers): {
  readonly history: readonly HistoryEntry[];
  readonly created: string;
} {
  const times = (result?.config.history ?? []).map(({ created }) => created);
  const created = times.at(-1) ?? origin?.config.created ?? NO_TIME;
  let layers = 0;
  const dated = history.map((entry) => {
    const time = times[layers] ?? created;
    if (entry.empty_layer !== true) layers += 1;
    return { created: time, ...entry };
  });
  return { history: [...(origin?.config.history ?? []), ...dated], created };
}
