import type { Random } from '#proto/base/random.ts';
import { HOOK_NAME } from '#proto/types/dns.ts';
import { newId, type ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { Duty } from '../../leader/duty.ts';
import { type HookModules, runHook } from '../../leader/hook.ts';
import { targetOf, without } from '../../orchestrator/dns/addresses.ts';
import { addressesIn, listedNodes } from '../../orchestrator/dns/list.ts';
import { ttlSecondsOf } from '../../orchestrator/dns/waits.ts';
import type { StoreView } from '../../store/view.ts';
import { inputsOf } from './plan/names.ts';
import { changing, failed, settled } from './plan/rows.ts';
import { type Attempt, retryAtMs } from './plan/schedule.ts';
import { RowWriter } from './row-writer.ts';

type Modules = HookModules & { readonly random: Random };

const ITERATE_EVERY_MS = 2_000;

/** Gives the listed addresses to the address hook, one run at a time. */
export class HookKeeper implements Duty {
  readonly name = 'address-hook';
  readonly tables = ['cluster', 'addressList'] as const;
  readonly #modules: Modules;
  #last: Attempt | undefined;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  async iterate(): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    await this.#awaitEarlierJob();
    const [view, writer] = [store.view(), new RowWriter(HOOK_NAME, store)];
    const { addressHook } = swarmSettingsOf(view.cluster?.spec);
    if (addressHook === undefined) return void (await writer.remove());
    const inputs = inputsOf(view, writer.row, clock.wallMs());
    if (!listedNodes(view)?.length || (writer.row.inputs === inputs && !writer.row.failure))
      return ITERATE_EVERY_MS;
    const last = this.#last?.inputs === inputs ? this.#last : undefined;
    if (last && clock.monotonicMs() < retryAtMs(last)) return ITERATE_EVERY_MS;
    await this.#run(view, addressHook, writer, inputs);
    this.#last = writer.row.failure && {
      inputs,
      endedMs: clock.monotonicMs(),
      failures: (last?.failures ?? 0) + 1,
    };
    return ITERATE_EVERY_MS;
  }

  /** The job of the last leader must not set its addresses after newer ones. */
  async #awaitEarlierJob(): Promise<void> {
    const { services, dnsNames } = this.#modules.store.view();
    const job = services.get((dnsNames.get(HOOK_NAME)?.jobId ?? '') as ServiceId);
    if (job && !job.pendingDelete) await runHook(this.#modules, job, [], job.id);
  }

  async #run(view: StoreView, name: string, writer: RowWriter, inputs: string): Promise<void> {
    const { clock, random } = this.#modules;
    const fail = (error: string): Promise<void> =>
      writer.put(failed(writer.row, error, Math.floor(clock.wallMs())));
    const hook = view.services.byName(name);
    if (hook === undefined)
      return await fail(
        `service ${name} does not exist: create it, or remove the swarm's label shoal.ingress.address-hook`,
      );
    const addresses = targetOf(writer.row.addresses, addressesIn(listedNodes(view)));
    const [records, jobId] = [{ addresses, ttlSeconds: ttlSecondsOf(view) }, newId<'service'>(random)];
    const unconfirmed = [...writer.row.unconfirmed, ...without(addresses, writer.row.addresses)];
    await writer.put({ ...changing(writer.row, records), unconfirmed, jobId });
    const reason = await runHook(this.#modules, onReachableNodes(view, hook), ['set', ...addresses], jobId);
    if (reason === undefined)
      await writer.put(settled(writer.row, records, inputs, Math.floor(clock.wallMs())));
    else
      await fail(
        `${reason}. To see the hook's output, run "shoal run ${name} -- set ${addresses.join(' ')}"`,
      );
  }
}

/** A dead manager leaves the list while the scheduler still counts it as ready. */
function onReachableNodes({ nodes }: StoreView, hook: Service): Service {
  const { task } = hook.spec;
  const lost = [...nodes.managers.all()].filter(({ manager }) => manager?.reachability === 'unreachable');
  const constraints = [...(task.placement?.constraints ?? []), ...lost.map(({ id }) => `node.id!=${id}`)];
  return {
    ...hook,
    spec: { ...hook.spec, task: { ...task, placement: { ...task.placement, constraints } } },
  };
}
