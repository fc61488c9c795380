import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Container } from './container.ts';

/** All containers of the engine, by id and name. */
export class ContainerSet {
  readonly #byId = new Map<string, Container>();
  /** Includes names reserved for containers that are being created. */
  readonly #idByName = new Map<string, string>();
  /** The volumes of a container never change. */
  readonly #idsByVolume = new Map<string, Set<string>>();

  /** Set when the machine shuts down: no container starts any more. */
  isShuttingDown = false;

  get size(): number {
    return this.#byId.size;
  }

  all(): Container[] {
    return [...this.#byId.values()];
  }

  /** Returns the containers other than Shoal's helpers. */
  listed(): Container[] {
    return this.all().filter(({ spec }) => spec.helper === undefined);
  }

  hasName(name: string): boolean {
    return this.#idByName.has(name);
  }

  /** Reserves a name. Throws CONFLICT with Docker's message if another container has it. */
  reserve(name: string, id: string): void {
    const owner = this.#idByName.get(name);
    if (owner !== undefined)
      throw new ShoalError(
        'CONFLICT',
        `Conflict. The container name "/${name}" is already in use by container "${owner}". You have to remove (or rename) that container to be able to reuse that name.`,
      );
    this.#idByName.set(name, id);
  }

  releaseName(name: string): void {
    this.#idByName.delete(name);
  }

  add(container: Container): void {
    this.#byId.set(container.id, container);
    this.#idByName.set(container.name, container.id);
    for (const name of volumesOf(container)) this.#idsByVolume.getOrInsert(name, new Set()).add(container.id);
  }

  remove(container: Container): void {
    this.#byId.delete(container.id);
    if (this.#idByName.get(container.name) === container.id) this.#idByName.delete(container.name);
    for (const name of volumesOf(container)) {
      const ids = this.#idsByVolume.get(name);
      if (ids?.delete(container.id) && ids.size === 0) this.#idsByVolume.delete(name);
    }
  }

  /** Returns the ids of the containers that mount a volume. */
  usersOf(volume: string): string[] {
    return [...(this.#idsByVolume.get(volume) ?? [])];
  }

  get(id: string): Container | undefined {
    return this.#byId.get(id);
  }

  /** Finds a container by id, name, link name (`web/db`) or unique id prefix. Throws NOT_FOUND `No such container: X`. */
  find(idOrName: string): Container {
    const name = idOrName.startsWith('/') ? idOrName.slice(1) : idOrName;
    const named = this.#byId.get(this.#idByName.get(name) ?? '');
    const exact = this.#byId.get(idOrName) ?? (named?.spec.helper ? undefined : named);
    return exact ?? this.#byLinkName(name) ?? this.#byPrefix(idOrName);
  }

  #byLinkName(path: string): Container | undefined {
    const [, name = '', alias] = /^([^/]+)\/([^/]+)$/.exec(path) ?? [];
    const links = this.#byId.get(this.#idByName.get(name) ?? '')?.spec.links;
    return this.#byId.get(links?.find((link) => link.alias === alias)?.containerId ?? '');
  }

  #byPrefix(prefix: string): Container {
    const matches = /^[0-9a-f]+$/.test(prefix) ? this.listed().filter(({ id }) => id.startsWith(prefix)) : [];
    if (matches.length > 1) throw invalid(`Multiple IDs found with provided prefix: ${prefix}`);
    if (matches[0]) return matches[0];
    throw new ShoalError('NOT_FOUND', `No such container: ${prefix}`, { subcode: 'no-container' });
  }
}

function volumesOf({ spec }: Container): string[] {
  return spec.mounts.flatMap(({ name }) => name ?? []);
}
