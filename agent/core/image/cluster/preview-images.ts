import { join } from 'node:path';
import { maybeParseJson } from '#proto/base/json.ts';
import type { Digest } from '#proto/image/digest.ts';
import { isPreviewImage } from '#proto/types/previews.ts';
import { replaceFile } from '../../linux/files/durable.ts';
import { maybeReadText } from '../../linux/files/maybe-read.ts';
import type { ImageStore } from '../image-store.ts';
import type { ImageName } from '../image-table.ts';
import type { Images } from '../images.ts';
import { removeUnused } from '../prune.ts';
import { isDangling, isDigestName, repositoryOfName } from '../remove.ts';
import { type FindImageUses, type KeptImages, targetOf } from './kept-images.ts';

const SWEEP_EVERY_MS = 20_000;
/** A built image waits this long for its deployment, which a user may have to confirm. */
const UNDEPLOYED_MS_MAX = 3_600_000;

interface Use {
  readonly image: Digest;
  readonly taggedAtMs: number;
}

/** Removes the images of previews from this node when no service or deployment uses them any more. */
export class PreviewImages implements Disposable {
  readonly #store: ImageStore;
  readonly #kept: KeptImages;
  readonly #ask: FindImageUses;
  /** The images that previews have used, with the time of the tag that they had then. A later build takes an image's tag. */
  readonly #seen: Map<Digest, Use>;
  readonly #path: string;
  #saved: string;
  #cancel: (() => void) | undefined;

  constructor({ store, kept }: Pick<Images, 'store' | 'kept'>, ask: FindImageUses) {
    this.#store = store;
    this.#kept = kept;
    this.#ask = ask;
    this.#path = join(store.root, 'previews.json');
    this.#saved = maybeReadText(this.#path) ?? '[]';
    this.#seen = new Map(maybeParseJson(this.#saved) as [Digest, Use][] | undefined);
    this.#schedule();
  }

  /** Asks the managers, and notes which images previews use. */
  readonly findUses: FindImageUses = async (digests) => {
    const { table } = this.#store;
    const names = table.names();
    const uses = await this.#ask(digests);
    for (const { digest } of uses.filter((use) => use.references.some(isPreviewImage))) {
      const image = targetOf(table, digest as Digest)?.image;
      const times = names.flatMap(({ target, taggedAtMs }) => (target.digest === digest ? taggedAtMs : []));
      if (image !== undefined) this.#seen.set(digest as Digest, { image, taggedAtMs: Math.max(0, ...times) });
    }
    return uses;
  };

  /** Rejects if no manager answers, and then removes nothing. */
  async sweep(): Promise<void> {
    const { table } = this.#store;
    const names = table.names().filter(({ name }) => isPreviewImage(name));
    const digests = [...new Set([...names.map(({ target }) => target.digest), ...this.#seen.keys()])];
    if (digests.length === 0) return;
    const used = new Set(
      (await this.findUses(digests)).flatMap(({ references }) => references.map(withoutTag)),
    );
    const unused = names.filter(
      (name) => !used.has(`${repositoryOfName(name)}@${name.target.digest}`) && !this.#isNew(name),
    );
    const left = [...this.#seen].filter(([digest]) => !used.values().some((each) => each.endsWith(digest)));
    if (unused.length + left.length === 0) return;
    await this.#kept.refresh();
    // A build may have set the name again meanwhile.
    for (const each of unused)
      if (table.name(each.name)?.taggedAtMs === each.taggedAtMs) await removeUnused(this.#store, each.name);
    for (const [digest, { image }] of left) {
      if (table.get(image) !== undefined && isDangling(this.#store, image))
        await removeUnused(this.#store, image);
      const names = table.namesOf(image);
      if (table.get(image) === undefined || names.some(({ name }) => !isPreviewImage(name)))
        this.#seen.delete(digest);
    }
  }

  [Symbol.dispose](): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  async #save(): Promise<void> {
    const text = JSON.stringify([...this.#seen]);
    if (text !== this.#saved) await replaceFile(this.#path, text);
    this.#saved = text;
  }

  #isNew(name: ImageName): boolean {
    const wasDeployed = (this.#seen.get(name.target.digest)?.taggedAtMs ?? 0) >= name.taggedAtMs;
    return (
      !isDigestName(name) &&
      !wasDeployed &&
      this.#store.modules.clock.wallMs() - name.taggedAtMs < UNDEPLOYED_MS_MAX
    );
  }

  #schedule(): void {
    const { clock, log } = this.#store.modules;
    this.#cancel = clock.timer(SWEEP_EVERY_MS, async () => {
      await this.sweep()
        .then(() => this.#save())
        .catch((err: unknown) => log.debug('cannot remove the images of previews, retrying', { err }));
      if (this.#cancel !== undefined) this.#schedule();
    });
  }
}

function withoutTag(reference: string): string {
  return reference.replace(/:[^/@]+@/, '@');
}
