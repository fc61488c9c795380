import { certificatesIn } from '#proto/rpc/certificates.ts';
import { ClockWatch, type ClockWatchModules } from './clock-watch.ts';
import type { NodeIdentity } from './identity.ts';
import type { Membership, MembershipModules } from './open.ts';

const ANSWER_MS_MAX = 5_000;

interface Modules
  extends Pick<ClockWatchModules, 'clock' | 'conditions' | 'areOthersOff'>,
    Pick<MembershipModules, 'localAddr'> {
  readonly identity: NodeIdentity;
}

/** Compares this node's clock with those of the managers that its membership knows. */
export function openClockWatch(
  { session, managers, dialer, renewNow }: Membership,
  modules: Modules,
): ClockWatch {
  const otherManagers = (): string[] => {
    const { nodeId } = modules.identity.peer();
    const others = managers
      .all()
      .filter((each) => each.nodeId !== nodeId && each.addr !== modules.localAddr());
    const { manager } = session.status();
    const isConnected = (addr: string): number => Number(addr === manager);
    return others.map(({ addr }) => addr).sort((a, b) => isConnected(b) - isConnected(a));
  };
  const askTime: ClockWatchModules['askTime'] = (addr, signal) => {
    const ask = (expect: 'manager' | 'anyone'): Promise<{ readonly nowMs: number }> =>
      dialer.client('Ca', addr, expect).getRootCa({}, { signal, timeoutMs: ANSWER_MS_MAX });
    // A wrong clock makes verification fail. An unverified answer is acceptable, because it never sets the clock.
    return ask('manager').catch(() => ask('anyone'));
  };
  const isCertificateRefused = (): boolean => /certificate/i.test(session.status().error ?? '');
  const rootValidFromMs = (): number =>
    Math.min(...certificatesIn(modules.identity.current().roots).map((root) => root.validFromDate.getTime()));
  return new ClockWatch({
    ...modules,
    rootValidFromMs,
    otherManagers,
    askTime,
    isCertificateRefused,
    renewNow,
  });
}
