import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { SpecsDraft, SpecsRequest } from '../request.ts';
import { checkCommonNode, withSharedVolumes } from './shared-volumes.ts';
import { checkStorage } from './storage.ts';
import { NO_SURVEY } from './survey.ts';
import { withTies } from './ties.ts';
import { checkPlainWriters } from './writers.ts';

/** Returns the specs with the labels and constraints that keep their tasks with their data, and finds what endangers it. */
export function withPlaces(
  draft: SpecsDraft,
  specs: readonly ServiceSpec[],
  staying: readonly Service[],
  { survey = NO_SURVEY, directory }: SpecsRequest,
): ServiceSpec[] {
  const others = staying.map(({ spec }) => spec);
  const sharing = specs.map(withSharedVolumes);
  const placed = withTies(draft, sharing, others, survey);
  checkCommonNode(draft, placed, others);
  checkStorage(draft, specs, survey);
  checkPlainWriters(draft, specs, survey, directory);
  return placed;
}
