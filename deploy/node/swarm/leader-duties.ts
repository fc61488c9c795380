import type { Consensus, Leadership, Membership } from '#manager/consensus/consensus.ts';
import type { RunningDispatcher } from '#manager/dispatcher/open.ts';
import { ClockSteps } from '#manager/leader/clock-steps.ts';
import { type DataPlanes, LEADER_LOOP_OPTS, LeaderLoop } from '#manager/leader/loop.ts';
import { keepNetworkKeys } from '#manager/leader/network-keys.ts';
import { keepRoles } from '#manager/leader/role-keeper.ts';
import { keepRoot } from '#manager/leader/root-keeper.ts';
import { ScaleAdvisor } from '#manager/leader/scale-advisor.ts';
import { SilentMachines, type SilentMachinesModules } from '#manager/leader/silent-machines.ts';
import type { ReplicatedStore } from '#manager/store/store.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';

export interface LeaderDutyModules {
  readonly store: ReplicatedStore;
  readonly consensus: Consensus;
  readonly membership: Membership;
  readonly dispatcher: RunningDispatcher;
}

export interface LeaderModules extends Pick<SilentMachinesModules, 'answers'> {
  readonly random: Random;
  readonly log: Log;
}

/** Runs the leader's work whenever this manager leads. */
export function leadWhenElected(
  { store, consensus, membership, dispatcher }: LeaderDutyModules,
  given: LeaderModules,
): AsyncDisposable {
  const modules = { ...given, clock: store.clock };
  let term: AbortController | undefined;
  let working: Promise<unknown> = Promise.resolve();
  const follow = ({ leading }: Leadership): void => {
    if (leading === (term !== undefined)) return;
    term?.abort(new Error('another manager leads'));
    term = leading ? new AbortController() : undefined;
    if (term === undefined) return;
    const { signal } = term;
    const machines = new SilentMachines({ ...modules, store });
    const network = dataPlanes(dispatcher, machines);
    const scaling = new ScaleAdvisor({ ...modules, store, loads: dispatcher.loads });
    const loop = new LeaderLoop(LEADER_LOOP_OPTS, {
      ...modules,
      store,
      network,
      scaling,
      clockSteps: new ClockSteps({ ...modules, store }),
      loads: dispatcher.loads,
      measuredCpus: (nodeId) => dispatcher.loads.nanoCpusOf(nodeId),
    });
    const duties = (): Promise<unknown> =>
      Promise.all([
        loop.run(signal),
        scaling.run(signal),
        machines.run(signal),
        keepRoles({ ...modules, store, consensus, membership }, signal),
        keepRoot({ ...modules, store }, signal),
        keepNetworkKeys({ ...modules, store, appliedVersions: network.versions }, signal),
      ]);
    working = working.then(duties);
  };
  const unfollow = consensus.onLeadership(follow);
  follow(consensus.leadership());
  return {
    async [Symbol.asyncDispose]() {
      unfollow();
      term?.abort(new Error('the manager is stopping'));
      await working;
    },
  };
}

/** Joins what agents report of their data planes with what the leader finds out about machines. */
function dataPlanes(dispatcher: RunningDispatcher, machines: SilentMachines): DataPlanes {
  return {
    versions: () => dispatcher.appliedVersions,
    silentMachines: () => machines.nodes,
    subscribe(changed) {
      const unfollow = [dispatcher.onAppliedVersions(changed), machines.subscribe(changed)];
      return () => {
        for (const end of unfollow) end();
      };
    },
  };
}
