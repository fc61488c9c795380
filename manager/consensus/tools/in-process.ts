import { ConsensusClient } from '../client/consensus-client.ts';
import type { RaftModules, StateMachine } from '../consensus.ts';
import { ConsensusServer } from '../consensus-server.ts';
import type { ServerModules, ServerOpts } from '../opts.ts';
import { inProcessPorts, toPostedError } from '../protocol.ts';

export interface InProcessModules extends ServerModules {
  readonly stateMachine: StateMachine;
  /** Called once if consensus stops after an unrecoverable error. */
  readonly onFailure: (error: Error) => void;
}

/**
 * Starts consensus in the current thread with the given clock, disk and transport, for simulations, tests and tools.
 */
export async function openInProcessConsensus(
  opts: ServerOpts,
  modules: InProcessModules,
): Promise<RaftModules> {
  const { core, host } = inProcessPorts();
  let running: ConsensusServer | undefined;
  const close = async (): Promise<void> => running?.[Symbol.asyncDispose]();
  const client = new ConsensusClient(opts.limits.proposalsWaitingMax, { ...modules, port: host, close });
  try {
    running = await ConsensusServer.start(opts, modules, core);
  } catch (error) {
    core.post({ kind: 'failed', failure: toPostedError(error) });
  }
  await client.started;
  return client;
}
