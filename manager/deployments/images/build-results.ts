import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { mayTake } from '#proto/http/access.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import { isDigest } from '#proto/image/digest.ts';
import { parseReference, type Reference } from '#proto/image/reference.ts';
import type { CallInfo, Implementation } from '#proto/rpc/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectOfImage } from '#proto/types/access/image-names.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import { newId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';

export interface BuildResultsModules {
  readonly images: {
    /** Fetches the image with this digest from other nodes, and gives it these tags. */
    storeBuilt(names: readonly Reference[], digest: string, signal: AbortSignal): Promise<void>;
  };
  readonly clock: Pick<Clock, 'timer'>;
  readonly random: Random;
}

type BuildRequest = Pick<ApiRequest, 'caller' | 'signal' | 'recordCall'>;

interface Expected extends BuildRequest {
  readonly workerId: string;
  records: number;
}

/** A worker reports a cancelled build after its client has left. */
const RECORD_WAIT_MS = 10_000;
/** Limits on what a worker can write for one connection. Bake runs all its targets on one. */
const RECORDS_MAX = 1_000;
const RECORD_CHARS_MAX = 1_000;
const NAMES_MAX = 100;

/**
 * Takes the results of the builds that this manager has passed to workers. The manager fetches each image by its digest and
 * sets the tags itself, so no node depends on a worker's tag. A worker can name only the images of a caller who is building
 * on it.
 */
export class BuildResults {
  readonly #modules: BuildResultsModules;
  readonly #expected = new Map<string, Expected>();

  constructor(modules: BuildResultsModules) {
    this.#modules = modules;
  }

  /** Accepts results of this worker until the request ends. Returns the id that the worker must send with them. */
  expect({ id: workerId }: Pick<Node, 'id'>, { caller, signal, recordCall }: BuildRequest): string {
    signal.throwIfAborted();
    const { clock, random } = this.#modules;
    const id = newId(random);
    this.#expected.set(id, { workerId, caller, signal, recordCall, records: 0 });
    const forget = (): void => void clock.timer(RECORD_WAIT_MS, () => this.#expected.delete(id));
    signal.addEventListener('abort', forget, { once: true });
    return id;
  }

  readonly service: Implementation<'BuildResults'> = {
    store: async ({ buildId, names, digest }, call) => {
      const { caller, signal } = this.#find(buildId, call);
      if (signal.aborted) throw notRunning(buildId);
      if (!isDigest(digest) || names.length > NAMES_MAX)
        throw invalid(`expected the digest of a built image, and at most ${NAMES_MAX} tags`);
      const tags = names.map((name) => ownTag(name, caller));
      await this.#modules.images.storeBuilt(tags, digest, AbortSignal.any([signal, call.signal]));
      return {};
    },

    record: ({ buildId, names, status }, call) => {
      const build = this.#find(buildId, call);
      build.records += 1;
      if (build.records <= RECORDS_MAX) build.recordCall?.(names.slice(0, RECORD_CHARS_MAX), status);
      return Promise.resolve({});
    },
  };

  #find(id: string, { peer }: CallInfo): Expected {
    const build = this.#expected.get(id);
    if (build === undefined || build.workerId !== peer?.nodeId) throw notRunning(id);
    return build;
  }
}

function notRunning(id: string): ShoalError {
  return new ShoalError('NOT_FOUND', `build ${id} has ended, or does not run on this worker`);
}

function ownTag(name: string, caller: Caller): Reference {
  const reference = parseReference(name);
  const project = projectOfImage(reference);
  const isOwn = project !== undefined && project !== ALL_PROJECTS && mayTake(caller, 'build', project);
  if (isOwn && reference.digest === undefined) return reference;
  throw new ShoalError('FORBIDDEN', `a build of ${caller.name} may not set the tag ${name}`);
}
