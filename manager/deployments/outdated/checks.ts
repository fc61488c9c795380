import { messageOf } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { tryParseReference } from '#proto/image/reference.ts';
import { imagePrefixOf, nameBelow, projectOfImage } from '#proto/types/access/image-names.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import { registryOf } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import type { Store } from '../../store/view.ts';
import { keyOf, type TagUse } from '../history/tag-uses.ts';
import type { TagVerdict, TagVerdicts } from '../history/tag-verdicts.ts';
import { type LookupModules, RegistryLookups, type TagAnswer } from './lookups.ts';

export interface ImageCheckModules extends LookupModules {
  readonly store: Pick<Store, 'view'>;
  /** Returns the images to which users have given this tag on managers. */
  readonly builtTags: (
    tag: string,
    signal: AbortSignal,
  ) => Promise<readonly { readonly digest: string; readonly taggedAtMs?: number }[]>;
}

const MANAGER_CALLS_MAX = 16;
const UNRECORDED = 'its build has not recorded its base images';

/** Finds out which tags have moved. The verdicts are in the memory of the manager that leads. */
export class ImageChecks implements TagVerdicts {
  readonly #modules: ImageCheckModules;
  readonly #registries: RegistryLookups;
  /** By the id of the service, and then by `keyOf`. */
  readonly #verdicts = new Map<string, ReadonlyMap<string, TagVerdict>>();

  constructor(modules: ImageCheckModules) {
    this.#modules = modules;
    this.#registries = new RegistryLookups(modules);
  }

  of(use: TagUse): TagVerdict | undefined {
    return this.#verdicts.get(use.service.id)?.get(keyOf(use));
  }

  hasMovedTags({ id }: Service): boolean {
    return (
      this.#verdicts
        .get(id)
        ?.values()
        .some(({ movedIn }) => movedIn) ?? false
    );
  }

  /** `uses` has all uses of its services. `given` has the client's logins by tag. After `signal`, the remaining tags are unknown. */
  async check(
    uses: readonly TagUse[],
    given: ReadonlyMap<string, RegistryAuth>,
    signal: AbortSignal,
  ): Promise<void> {
    const comparable = uses.filter(({ digest }) => digest !== undefined);
    const local = await this.#onManagers(comparable, signal);
    const remote = await this.#registries.lookUp(
      loginsOf(
        comparable.filter((use) => !local.has(use)),
        given,
      ),
      signal,
    );
    const checkedAtMs = this.#modules.clock.wallMs();
    for (const [id, own] of Map.groupBy(uses, ({ service }) => service.id)) {
      const verdicts = own.map((use) => {
        const found = verdictOf(use, local.get(use), remote.get(use.tag));
        const movedIn = found.state === 'unknown' ? this.of(use)?.movedIn : found.movedIn;
        return [keyOf(use), { ...found, movedIn, checkedAtMs }] as const;
      });
      this.#verdicts.set(id, new Map(verdicts));
    }
    const { services } = this.#modules.store.view();
    const present = new Set<string>(Iterator.from(services.all()).map(({ id }) => id));
    for (const id of this.#verdicts.keys()) if (!present.has(id)) this.#verdicts.delete(id);
  }

  /** A tag that a user has set on a manager hides that of a registry, as in a deployment. */
  async #onManagers(uses: readonly TagUse[], signal: AbortSignal): Promise<Map<TagUse, TagAnswer>> {
    const limiter = new Limiter(MANAGER_CALLS_MAX);
    const ask = async (name: string): Promise<TagAnswer | undefined> => {
      const tags = await limiter.run(() => this.#modules.builtTags(name, signal), signal);
      return tags.toSorted((a, b) => (b.taggedAtMs ?? 0) - (a.taggedAtMs ?? 0))[0];
    };
    const answers = [...Map.groupBy(uses, localNameOf)].map(async ([name, own]) => {
      const answer = name && (await ask(name).catch((error: unknown) => ({ failure: messageOf(error) })));
      return answer ? own.map((use) => [use, answer] as const) : [];
    });
    return new Map((await Promise.all(answers)).flat());
  }
}

/** The build of a member reads only the project's and the shared images of a manager. */
function localNameOf({ tag, project }: TagUse): string | undefined {
  if (project === undefined) return tag;
  const name = nameBelow(imagePrefixOf(project), tag);
  const reference = tryParseReference(name);
  return reference && [project, ALL_PROJECTS].includes(projectOfImage(reference) ?? '') ? name : undefined;
}

/** Returns each tag once: with the client's login, and then those that its services have for its registry, the newest first. */
function loginsOf(
  uses: readonly TagUse[],
  given: ReadonlyMap<string, RegistryAuth>,
): Map<string, RegistryAuth[]> {
  const newestFirst = uses.toSorted((a, b) => b.service.updatedAtMs - a.service.updatedAtMs);
  const entries = [...Map.groupBy(newestFirst, ({ tag }) => tag)].map(([tag, own]) => {
    const stored = own
      .filter(({ kind }) => kind === 'image')
      .map(({ service }) => service.spec.task.container)
      .flatMap(({ image, registryAuth }) => (registryOf(image) === registryOf(tag) && registryAuth) || []);
    const all = [given.get(tag) ?? [], stored].flat();
    return [tag, [...new Map(all.map((auth) => [JSON.stringify(auth), auth])).values()]] as [
      string,
      RegistryAuth[],
    ];
  });
  return new Map(entries);
}

function verdictOf(
  { kind, digest, mayBeBuilt }: TagUse,
  local: TagAnswer | undefined,
  remote: TagAnswer | undefined,
): Omit<TagVerdict, 'checkedAtMs'> {
  const answer = local ?? remote;
  if (kind === 'unrecorded') return { state: 'unknown', reason: UNRECORDED };
  if (digest === undefined || answer === undefined)
    return { state: 'unknown', reason: 'the service has no digest, so each node resolves the tag' };
  if ('failure' in answer) return { state: 'unknown', reason: answer.failure, mayPass: true };
  if (answer.digest !== digest) return { state: 'outdated', movedIn: local ? 'cluster' : 'registry' };
  return local && mayBeBuilt ? { state: 'unknown', reason: UNRECORDED } : { state: 'current' };
}
