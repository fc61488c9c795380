import { ConditionKind } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import type { ExportModules } from './run.ts';

/** Runs the export with the cluster's newest settings. Its code is loaded when it is first turned on. */
export class ExportSwitch implements AsyncDisposable {
  readonly #modules: ExportModules;
  #settings: ExportSettings | undefined;
  #stop = new AbortController();
  #running = Promise.resolve();

  constructor(modules: ExportModules) {
    this.#modules = modules;
  }

  follow(settings: ExportSettings | undefined): void {
    if (sameValue(settings, this.#settings)) return;
    this.#settings = settings;
    this.#stop.abort(new Error('the settings of the export have changed'));
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    this.#running = this.#running.then(() => this.#run(settings, signal));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.follow(undefined);
    await this.#running;
  }

  async #run(settings: ExportSettings | undefined, signal: AbortSignal): Promise<void> {
    const { conditions } = this.#modules;
    conditions.clear(ConditionKind.ExportFailing);
    if (settings === undefined) return;
    try {
      const { runExport } = await import('./run.ts');
      await runExport(settings, this.#modules, signal);
    } catch (error) {
      const message = `cannot start the export (${messageOf(error)}): restart the daemon`;
      conditions.set(ConditionKind.ExportFailing, message);
    }
  }
}
