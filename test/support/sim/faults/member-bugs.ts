import { EntryType, LEAVE_JOINT, MessageType, RawNode } from 'raft-ts';
import type { DiskFile } from '#manager/consensus/log/disk.ts';
import type { Transport } from '#manager/consensus/peers/transport.ts';
import { SimDisk } from '../../../unit/manager/consensus/support/sim-disk.ts';
import type { Bug } from '../group/manager.ts';
import { writeOn } from './bugs.ts';

/*
 * Bugs in membership changes, leadership transfer, recovery and full disks, planted to check that the simulation
 * finds them.
 */

/** A manager that was demoted and promoted again uses its old member id without its old state. */
export const COMES_BACK_AS_BEFORE: Bug = { keepsOldId: true };

/** A new member votes before it has the log. */
export const VOTES_AT_ONCE: Bug = { votesAtOnce: true };

/** Marks a request for votes as part of a leadership transfer. */
const FORCED = Uint8Array.of(1);

/** Members accept messages of removed members, which skip the pre-vote. */
export const REMOVED_ARE_HEARD: Bug = {
  transport(transport, events, isStranger) {
    events.admit = () => undefined;
    return sendingOther(transport, (message) =>
      message.type === MessageType.PreVote && isStranger()
        ? { ...message, type: MessageType.Vote, context: FORCED }
        : message,
    );
  },
};

const HEARTBEATS_A_HANDOVER = 60;
const UNHEARD_A_HANDOVER = 40;

/** A leader asks another to take over, hears from no member for a while, and still relies on its lease. */
export const HANDS_OVER_WITH_A_LEASE: Bug = {
  transport(transport, events) {
    let heartbeats = 0;
    let unheard = 0;
    const received = events.received.bind(events);
    events.received = (messages) => {
      if (unheard > 0) unheard -= 1;
      else received(messages);
    };
    return sendingOther(transport, (message) => {
      if (message.type !== MessageType.Heartbeat) return message;
      heartbeats += 1;
      if (heartbeats % HEARTBEATS_A_HANDOVER !== 0) return message;
      unheard = UNHEARD_A_HANDOVER;
      const { to, from, term } = message;
      return { type: MessageType.TimeoutNow, to, from, term };
    });
  },
};

/** The next leader never receives the transfer message. */
export const NEVER_HANDS_OVER: Bug = {
  transport: (transport) => ({
    ...facesOf(transport),
    send(message) {
      if (message.type !== MessageType.TimeoutNow) transport.send(message);
    },
  }),
};

/** Writes to a full disk are lost without an error. */
export const SAYS_NOTHING_WHEN_FULL: Bug = { disk: () => new SilentDisk() };

class SilentDisk extends SimDisk {
  override open(path: string, how: 'read' | 'write' | 'create'): DiskFile {
    const file = super.open(path, how);
    const write = (bytes: Uint8Array, at: number): void => {
      try {
        file.write(bytes, at);
      } catch (error) {
        if (!String(error).includes('ENOSPC')) throw error;
      }
    };
    return { ...file, write };
  }
}

/** A manager that continues alone drops entries that it did not know to be committed. */
export const DROPS_WHAT_IS_NOT_COMMITTED: Bug = {
  beforeAlone: (disk, stateDir) =>
    writeOn(disk, stateDir, ({ hardState }) => {
      const place = { index: hardState.commit + 1, term: hardState.term };
      return { entries: [{ type: EntryType.Normal, ...place, data: new Uint8Array() }] };
    }),
};

/** Until disposed of, members skip the joint phase of changes of several members. */
export function withoutJointPhase(): Disposable {
  const right = RawNode.prototype.applyConfChange;
  RawNode.prototype.applyConfChange = function (change) {
    const conf = right.call(this, change);
    return conf.votersOutgoing.length > 0 ? right.call(this, LEAVE_JOINT) : conf;
  };
  return {
    [Symbol.dispose]() {
      RawNode.prototype.applyConfChange = right;
    },
  };
}

type Send = Parameters<Transport['send']>[0];

function sendingOther(transport: Transport, change: (message: Send) => Send): Transport {
  return { ...facesOf(transport), send: (message) => transport.send(change(message)) };
}

function facesOf(transport: Transport): Transport {
  return {
    send: (message) => transport.send(message),
    setPeers: (peers) => transport.setPeers(peers),
    introduce: (peer) => transport.introduce(peer),
    setReleases: (releases) => transport.setReleases(releases),
    hears: (raftId) => transport.hears(raftId),
    [Symbol.asyncDispose]: () => transport[Symbol.asyncDispose](),
  };
}
