import type { LifecycleVerb, LifecycleView } from '#proto/api/services.ts';
import { refused } from '#proto/base/errors.ts';
import type { Service } from '#proto/types/objects.ts';
import { followsCompose } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { findService } from '../control/lookup.ts';
import { refuseStaleService, serviceVersionOf } from '../control/planned-on.ts';
import { imageVolumesOf } from '../control/preparation/image-volumes.ts';
import { unnamedPathsOf } from '../control/preparation/lasting-volumes.ts';
import type { ServicesModules } from '../control/services.ts';
import { joinersOf } from '../orchestrator/dependencies/partners.ts';
import { ServiceState } from '../orchestrator/service-state.ts';
import { refuseUnreadable } from '../store/releases.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { StoreView } from '../store/view.ts';
import { joinerRisk, planLifecycle } from './plan.ts';

type LifecycleModules = Pick<ServicesModules, 'store' | 'clock' | 'images' | 'log'>;

interface LifecycleRequest {
  readonly isForced?: boolean;
  readonly isDryRun?: boolean;
  readonly plannedOn?: string | undefined;
  readonly signal: AbortSignal;
}

/** Stops, starts and restarts single services. The client chooses their order. */
export class Lifecycle {
  readonly #modules: LifecycleModules;

  constructor(modules: LifecycleModules) {
    this.#modules = modules;
  }

  /** Throws as `planLifecycle` does, and FAILED_PRECONDITION for a risk to data unless the request is forced. */
  change(verb: LifecycleVerb, ref: string, request: LifecycleRequest): Promise<LifecycleView> {
    return retryOutOfSequence(() => this.#attempt(verb, ref, request));
  }

  async #attempt(verb: LifecycleVerb, ref: string, request: LifecycleRequest): Promise<LifecycleView> {
    const { store, clock } = this.#modules;
    const [view, atMs] = [store.view(), Math.floor(clock.wallMs())];
    const service = findService(view, ref);
    const { id, version, spec } = service;
    const {
      action,
      changes = [],
      notes = [],
      risks,
    } = planLifecycle(verb, new ServiceState(view, service), atMs);
    refuseUnreadable({ changes, atMs }, view);
    // A repeated restart changes nothing, and finds the version that its first attempt has written.
    if (changes.length > 0) refuseStaleService(view, service, request.plannedOn);
    const costs = risks ? [...risks, ...(await this.#allLostVolumes(view, service, request.signal))] : [];
    if (costs.length > 0 && !request.isForced)
      throw refused(
        `cannot ${verb} service ${spec.name}: ${costs.join('; ')}. To ${verb} it anyway, add --force`,
      );
    if (changes.length > 0 && !request.isDryRun)
      await store.update({ expects: [{ table: 'service', id, version }], changes });
    return {
      Action: action,
      Notes: [...costs, ...notes],
      ...(request.isDryRun && { PlannedOn: serviceVersionOf(view, service) }),
    };
  }

  async #allLostVolumes(view: StoreView, service: Service, signal: AbortSignal): Promise<string[]> {
    const risks = await this.#lostVolumesOf(service.spec, signal);
    for (const joiner of joinersOf(view, service))
      for (const risk of await this.#lostVolumesOf(joiner.spec, signal)) risks.push(joinerRisk(joiner, risk));
    return risks;
  }

  /** `shoal deploy` gives anonymous volumes names. Those of other services are removed with their tasks. */
  async #lostVolumesOf(spec: ServiceSpec, signal: AbortSignal): Promise<string[]> {
    const { paths } = await imageVolumesOf(spec, { unbuilt: [] }, this.#modules, signal);
    if (paths === undefined && !followsCompose(spec))
      return ['its image has no digest or cannot be read, so it may change or have anonymous volumes'];
    return unnamedPathsOf(spec, paths ?? []).map(
      (path) => `its anonymous volume at ${path} will be empty afterwards`,
    );
  }
}
