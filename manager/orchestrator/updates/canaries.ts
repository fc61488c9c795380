import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service } from '#proto/types/objects.ts';
import type { StoreView } from '../../store/view.ts';
import { openCanaryOf, ServiceState } from '../service-state.ts';

/** Whether an update of the service waits for its canaries. */
export function hasOpenCanaries(service: Service): boolean {
  return openCanaryOf(service) !== undefined;
}

/** Whether a task runs the new spec of an update that waits for its canaries. */
export function isCanary(
  view: StoreView,
  service: Service,
  { slot, specVersion }: Pick<LazyTask, 'slot' | 'specVersion'>,
): boolean {
  return hasOpenCanaries(service) && !new ServiceState(view, service).isOutdated({ slot, specVersion });
}
