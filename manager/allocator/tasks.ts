import { mayHaveAliases } from '#proto/types/access/confinement.ts';
import type { NetworkId, ServiceId } from '#proto/types/ids.ts';
import type { NetworkAttachment, Service, Task } from '#proto/types/objects.ts';
import type { NetworkAttachmentConfig } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { Controller, ReconcileContext } from '../orchestrator/controller.ts';
import { waitOfFirstTasks } from '../orchestrator/dependencies/waiting.ts';
import { isOverlay } from '../orchestrator/endpoints.ts';
import { blockedTaskChange, type Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import { AddressBook } from './address-book.ts';
import { noFreeAddress, whyUnallocated } from './networks.ts';
import { replicaOf } from './reservations.ts';
import { whyNoEndpoint } from './services.ts';

/**
 * Allocates an address on each overlay network to every new task, which moves the task to Pending. If no address is
 * available, or the task waits for other services, it stays New with the reason in its status, and the next pass tries
 * again.
 */
export const taskAllocator: Controller = {
  name: 'tasks',
  plan(view, context) {
    const { nowMs, scope } = context;
    const attachments = new Attachments(view, context);
    const changes: Change[] = [];
    const created = [...scope.services].flatMap((id) =>
      view.tasks.lazyByService(id).filter((task) => task.state === TaskState.New && !isAskedToStop(task)),
    );
    for (const { task } of created) {
      const networks = attachments.choose(task);
      if (typeof networks !== 'string') changes.push({ kind: 'allocateTask', taskId: task.id, networks });
      else if (networks !== task.status.error) changes.push(blockedTaskChange(task, networks, nowMs));
    }
    const { waitsUntilMs } = attachments;
    return { changes, ...(Number.isFinite(waitsUntilMs) && { requeueAtMs: waitsUntilMs }) };
  },
};

class Attachments {
  /** When the first wait for a dependency ends by itself. */
  waitsUntilMs = Number.POSITIVE_INFINITY;
  readonly #view: StoreView;
  readonly #context: ReconcileContext;
  readonly #addresses: AddressBook;
  readonly #reasons = new Map<ServiceId, string>();

  constructor(view: StoreView, context: ReconcileContext) {
    this.#view = view;
    this.#context = context;
    this.#addresses = new AddressBook(view, context.usage);
  }

  /** The network attachments of a task, or the reason why it cannot have them yet. */
  choose(task: Task): NetworkAttachment[] | string {
    const service = this.#view.services.get(task.serviceId);
    if (service === undefined) return `service ${task.serviceId} not found`;
    const why = this.#whyNot(service);
    if (why !== '') return why;
    const revision = this.#view.revision(task.serviceId, task.specVersion);
    const attached: NetworkAttachment[] = [];
    for (const config of revision?.task.networks ?? []) {
      const attachment = this.#attachTo(config, service, task);
      if (typeof attachment === 'string') {
        this.#giveBack(attached, task);
        return attachment;
      }
      attached.push(attachment);
    }
    return attached;
  }

  /** Why tasks of the service must wait; empty if they need not. */
  #whyNot(service: Service): string {
    const known = this.#reasons.get(service.id);
    if (known !== undefined) return known;
    const reason = this.#whyWaiting(service) ?? this.#whyNoEndpoint(service);
    this.#reasons.set(service.id, reason);
    return reason;
  }

  #whyWaiting(service: Service): string | undefined {
    const wait = waitOfFirstTasks(this.#view, service, this.#context);
    this.waitsUntilMs = Math.min(this.waitsUntilMs, wait?.untilMs ?? this.waitsUntilMs);
    return wait?.failure === undefined ? wait?.reason : `${wait.reason}, but ${wait.failure}`;
  }

  #whyNoEndpoint(service: Service): string {
    if (service.endpoint !== undefined) return '';
    const why = whyNoEndpoint(this.#view, service, this.#context.usage);
    return why ?? `service ${service.spec.name} has no endpoint yet`;
  }

  #attachTo(
    { target, aliases }: NetworkAttachmentConfig,
    service: Service,
    task: Task,
  ): NetworkAttachment | string {
    const networkId = target as NetworkId;
    const network = this.#view.networks.get(networkId);
    if (network === undefined) return `network ${networkId} not found`;
    const named = aliases && mayHaveAliases(this.#view, service, network) ? { aliases } : {};
    if (!isOverlay(network)) return { networkId, addresses: [], ...named };
    const why = whyUnallocated(this.#view, network);
    if (why !== undefined) return why;
    const address = this.#addresses.pool(networkId)?.take(replicaOf(task));
    return address === undefined ? noFreeAddress(network) : { networkId, addresses: [address], ...named };
  }

  #giveBack(attached: readonly NetworkAttachment[], task: Task): void {
    for (const { networkId, addresses } of attached)
      for (const address of addresses) this.#addresses.pool(networkId)?.giveBack(address, replicaOf(task));
  }
}
