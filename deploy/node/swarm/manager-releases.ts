import type { Membership } from '#manager/consensus/consensus.ts';
import type { Store } from '#manager/store/view.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { releaseOf } from '#proto/types/version.ts';

interface ReleaseModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly membership: Pick<Membership, 'setReleases'>;
}

/** Until disposed of, tells Raft which releases the managers have reported. */
export function followManagerReleases({ store, membership }: ReleaseModules): Disposable {
  let known: (readonly [string, string])[] = [];
  const follow = (): void => {
    const releases = [...store.view().nodes.managers.all()].flatMap(({ id, description }) => {
      const release = releaseOf(description?.engine.version ?? '');
      return release === undefined ? [] : [[id, release] as const];
    });
    if (!sameValue(releases, known)) membership.setReleases(new Map(releases));
    known = releases;
  };
  const unfollow = store.subscribe(({ events }) => {
    if (events.some(({ table }) => table === 'node')) follow();
  });
  follow();
  return { [Symbol.dispose]: unfollow };
}
