import { randomUUID } from 'node:crypto';
import { sha256Of } from '#proto/image/digest.ts';
import { type BuildInput, type BuildMessages, buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import type { InstructionResults } from '../../core/build/instruction-results.ts';
import type { ContentLease } from '../../core/image/content-leases.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import type { Answer } from './questions.ts';

/** The image that a build made; without `image`, an empty file system. */
export interface BuildResult {
  readonly id: string;
  readonly image: StoredImage | undefined;
  /** One image for each platform, if the client named several. */
  readonly variants: readonly StoredImage[];
  /** The results of its instructions, until the build has written its caches. */
  readonly instructions: Pick<InstructionResults, 'images' | typeof Symbol.dispose>;
  /** Set if the client asked about the Dockerfile instead of building it. Such a result has no id. */
  readonly answer?: Answer;
}

interface KeptResult extends BuildResult {
  readonly ref: string;
  readonly instructions: InstructionResults;
  readonly lease: ContentLease;
}

const PREFIX = 'docker-image://shoal.result/';

/**
 * The build results that clients refer to by id, to export them or to build on them. Their images are protected from
 * garbage collection until the build is forgotten.
 */
export class BuildResultsById {
  readonly #store: Pick<ImageStore, 'lease' | 'table'>;
  readonly #results = new Map<string, KeptResult>();

  constructor(store: Pick<ImageStore, 'lease' | 'table'>) {
    this.#store = store;
  }

  /** `ref` is the build that the result belongs to. */
  add(
    ref: string,
    solved: Pick<BuildResult, 'image' | 'variants'>,
    instructions: InstructionResults,
  ): BuildResult {
    const id = randomUUID();
    const images = [...(solved.image ? [solved.image] : []), ...solved.variants];
    const lease = this.#store.lease(...images.flatMap((image) => [image.id, ...image.chain]));
    const result = { ...solved, id, ref, instructions, lease };
    this.#results.set(id, result);
    return result;
  }

  /** NOT_FOUND if the result does not exist any more. */
  find(id: string): BuildResult {
    const found = this.#results.get(id);
    if (!found) throw new GrpcError('NOT_FOUND', `no such build result: ${id}`);
    return found;
  }

  /** Stops protecting the results of an ended build that lists now show, so that their user can remove them at once. */
  releaseStored(ref: string): void {
    for (const { ref: owner, image, lease } of this.#results.values())
      if (owner === ref && image && !this.#store.table.get(image.id)?.hidden) lease[Symbol.dispose]();
  }

  forget(ref: string): void {
    for (const [id, result] of this.#results) {
      if (result.ref !== ref) continue;
      result.lease[Symbol.dispose]();
      result.instructions[Symbol.dispose]();
      this.#results.delete(id);
    }
  }
}

/**
 * Returns the reference by which clients name a result. Clients pass the reference's LLB definition to other builds as an
 * input, so it must be valid LLB: a single source operation, whose identifier only this daemon can resolve.
 */
export function resultReferenceOf({ id }: BuildResult): BuildInput<'Ref'> {
  const source = buildkitCodec.encode('Op', { source: { identifier: PREFIX + id }, constraints: {} });
  const digest = sha256Of(source);
  const last = buildkitCodec.encode('Op', { inputs: [{ digest }] });
  return { id, def: { def: [source, last], metadata: { [digest]: {}, [sha256Of(last)]: {} } } };
}

/** Returns the only source of a definition; undefined if it has build instructions of other kinds. */
function sourceOf({ def }: BuildMessages['Definition']): BuildMessages['SourceOp'] | undefined {
  const [first, ...rest] = def.map((bytes) => buildkitCodec.decode('Op', bytes));
  return rest.length <= 1 ? (first?.source ?? undefined) : undefined;
}

/** Returns the id of the result that a definition names; undefined for other definitions. */
export function resultIdIn(definition: BuildMessages['Definition']): string | undefined {
  const identifier = sourceOf(definition)?.identifier ?? '';
  return identifier.startsWith(PREFIX) ? identifier.slice(PREFIX.length) : undefined;
}
