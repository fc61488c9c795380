import type { LabelMap } from '../types/specs.ts';
import type { HostPathContent } from '../types/volumes/host-folders.ts';

/* The routes by which managers ask a node about its data, and merge the folders of a volume. */

export const DATA_ROUTES = {
  survey: 'POST /shoal/survey',
  pack: 'GET /shoal/folders/{name}',
  merge: 'PUT /shoal/folders/{name}',
  setAside: 'POST /shoal/folders/{name}/set-aside',
} as const;

export interface SurveyRequest {
  readonly Containers: boolean;
  readonly Volumes: readonly string[];
  readonly Paths: readonly string[];
}

/** Has only what was asked, and only the volumes that exist. */
export interface SurveyReply {
  readonly Containers: readonly {
    readonly Name: string;
    readonly Labels: LabelMap;
    readonly Volumes: readonly string[];
    readonly Paths: readonly string[];
  }[];
  readonly Volumes: readonly { readonly Name: string; readonly Driver: string; readonly Options: LabelMap }[];
  readonly Paths: readonly { readonly Path: string; readonly Content: HostPathContent }[];
}

/** The files that both folders have with different contents. */
export interface MergeReply {
  readonly Conflicts: number;
  /** The paths of the first few. */
  readonly Examples: readonly string[];
}
