import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { certifiedKey } from '#agent/session/keys.ts';
import type { IssueCertificateReply } from '#proto/gen/shoal.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import type { Client } from '#proto/rpc/types.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import type { AgentCalls, Answer, Call, JoinRequest } from './protocol.ts';
import { SimulatedAgent, Totals } from './simulated-agent.ts';
import { skipPeersAndEndpoints } from './skipped-rows.ts';
import { someAtATime } from './waits.ts';

/* A process with simulated agents. */

/**
 * Agents of this process that join at a time. They share one thread: if all began their handshakes
 * at once, none would be done within its time limit. The agents of a lost manager have no such limit.
 */
const CONNECTING_MAX = 16;
const ATTEMPTS_MAX = 5;
const RETRY_MS = 1_000;
/** Nice value of this process's session (sched(7)). */
const AUTOGROUP = '/proc/self/autogroup';

const agents = new Set<SimulatedAgent>();
const totals = new Totals();

const calls: AgentCalls = {
  join,
  counts: () => ({ running: totals.running, started: totals.started }),
  waitingFor: (addr) =>
    [...agents].filter(({ session }) => (session.status().manager ?? addr) === addr).length,
  busiestNode() {
    const all = [...agents].map(({ session }) => session.assigned());
    return all.reduce((most, each) => (each.tasks.size > most.tasks.size ? each : most)).self.nodeId;
  },
  lose(nodeId) {
    const agent = [...agents].find(({ session }) => session.assigned().self.nodeId === nodeId);
    if (agent !== undefined && agents.delete(agent)) agent.lose();
  },
  assignedAtMs: (slots) => slots.map((slot) => totals.assignedAtMs.get(slot) ?? 0),
};

async function join(request: JoinRequest): Promise<void> {
  const { managers, token, roots, from } = request;
  await using dialer = openDialer({}, { identity: rootsOnlyIdentity(roots) });
  const clients = managers.map((addr) => dialer.client('Ca', addr, 'manager'));
  await someAtATime(request.agents, CONNECTING_MAX, async (index) => {
    const client = clients[(from + index) % clients.length] as Client<'Ca'>;
    const identity = await certifiedKey((csr) => certificateFor(client, csr, token));
    const agent = new SimulatedAgent(from + index, identity, request, totals);
    agents.add(agent);
    await agent.session.begun;
  });
}

/** Asks again after an election, which a machine this busy can cause. */
async function certificateFor(ca: Client<'Ca'>, csr: string, token: string): Promise<IssueCertificateReply> {
  const request = { csr, token, availability: 'active', release: SHOAL_VERSION };
  for (let attempt = 1; ; attempt++) {
    try {
      return await ca.issueCertificate(request, { timeoutMs: 60_000 });
    } catch (error) {
      if (attempt === ATTEMPTS_MAX) throw error;
      await sleep(RETRY_MS);
    }
  }
}

async function answer({ id, name, args }: Call): Promise<void> {
  const result: unknown = await Reflect.apply(calls[name], calls, args);
  process.send?.({ id, result } satisfies Answer);
}

// A failure ends the process, which the benchmark reports.
process.on('message', (call: Call) => void answer(call));
process.once('disconnect', () => process.exit(1));

skipPeersAndEndpoints();
// Real agents have processors of their own. With a manager's priority, busy managers cannot keep these from sending heartbeats.
if (existsSync(AUTOGROUP)) writeFileSync(AUTOGROUP, '-10');
// Stack traces take a third of the time in which a session ends.
Error.stackTraceLimit = 0;
