import type { DnsPlanView } from '#proto/api/dns.ts';
import { refused } from '#proto/base/errors.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import { newId } from '#proto/types/ids.ts';
import type { Update } from '../../store/changes.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { Store, StoreView } from '../../store/view.ts';
import { type DnsRequest, disabling, enabling } from './plan/settings.ts';
import { DnsProviderError } from './providers/provider.ts';
import type { RecordModules } from './record-keeper.ts';
import { tryLogin } from './trial.ts';

export interface DnsSettingsModules extends Pick<RecordModules, 'providerOf'> {
  readonly store: Pick<Store, 'view' | 'update' | 'draft'>;
  readonly mutex: Mutex;
  readonly random: Random;
}

/** Tries, stores and removes the login at a DNS provider. */
export class DnsSettings {
  readonly #modules: DnsSettingsModules;

  constructor(modules: DnsSettingsModules) {
    this.#modules = modules;
  }

  /** Stores nothing. Throws FAILED_PRECONDITION if the login does not work. */
  async try(request: DnsRequest, signal: AbortSignal): Promise<DnsPlanView> {
    const { store, random, providerOf } = this.#modules;
    const draft = store.draft();
    draft.apply(...enabling(store.view(), request, newId(random)).changes);
    try {
      const provider = await providerOf(draft);
      return await tryLogin({ draft, provider, zone: request.zone, text: newId(random), signal });
    } catch (error) {
      throw error instanceof DnsProviderError ? refused(`${error.message}\nNo setting was changed`) : error;
    }
  }

  enable(request: DnsRequest): Promise<void> {
    return this.#write((view) => enabling(view, request, newId(this.#modules.random)));
  }

  disable(): Promise<void> {
    return this.#write(disabling);
  }

  async #write(updateOf: (view: StoreView) => Update): Promise<void> {
    const { store, mutex } = this.#modules;
    await mutex.run(() => retryOutOfSequence(() => store.update(updateOf(store.view()))));
  }
}
