import type { ClusterLoadView } from '#proto/api/observing.ts';
import { useApi } from './use-api.ts';

/** The leader measures this often. */
const LOAD_EVERY_MS = 10_000;

/** Returns what all services and nodes use now; undefined while that is unknown. */
export function useLoad(): ClusterLoadView | undefined {
  return useApi('GET /shoal/load', { everyMs: LOAD_EVERY_MS }).data;
}
