import { withLogReport } from '#manager/volumes/log-reports.ts';
import { withConditions } from '#proto/types/conditions.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { chainOf, type DatabaseLog, type LogSource } from '#proto/types/volumes/database-log.ts';
import { MINUTE_MS, OperatedCluster } from '../operations/operated-cluster.ts';

export const DATABASE = { 'shoal.volume.database': 'postgres' };
export const AUTOMATIC = { ...DATABASE, 'shoal.volume.on-node-loss': 'standby' };

/** The volume `data` has a database on a. Its node sets up each chain, and applies and confirms each term. */
export class LoggedCluster extends OperatedCluster {
  readonly db: ServiceId;
  /** Overrides the reports of the data's node. */
  source: Partial<LogSource> = {};
  isSilent = false;

  constructor(labels: LabelMap = AUTOMATIC, volumes = ['data']) {
    super();
    this.db = this.database(volumes, labels);
    this.advance(MINUTE_MS);
  }

  get log(): DatabaseLog {
    return this.volume('data').log as DatabaseLog;
  }

  get follower(): NodeId {
    return this.log.chain?.nodeId as NodeId;
  }

  override agentsStep(): boolean {
    return [this.#reportSource(), super.agentsStep()].some(Boolean);
  }

  reportSource(source: Partial<LogSource>): void {
    this.source = source;
    this.settle();
  }

  /** The node is ready, and has exactly these conditions. */
  announce(name: string, ...kinds: string[]): void {
    const { id: nodeId, status, description: before } = this.view.nodes.get(name as NodeId) as Required<Node>;
    const description = withConditions(
      { ...before, engine: { ...before.engine, labels: {} } },
      kinds.map((kind) => ({ kind, message: '' })),
    );
    this.commit([{ kind: 'setNodeStatus', nodeId, status: { ...status, state: 'ready' }, description }]);
    this.settle();
  }

  #reportSource(): boolean {
    const volume = this.view.volumes.get('data');
    const [log, nodeId] = [volume?.log, volume?.data?.nodeId];
    if (!volume || !log || !nodeId || this.isSilent || this.view.nodes.get(nodeId)?.status.state !== 'ready')
      return false;
    const [chain, { term, state }] = [chainOf(volume), log.claim];
    const task = this.running(log.serviceId).find((each) => each.nodeId === nodeId);
    const logSource = {
      term,
      ...(state !== 'async' && { confirmedTerm: term }),
      ...(chain
        ? {
            setup: {
              chainId: chain.id,
              port: 5432,
              password: 'x',
              dataPath: '/data',
              volumes: ['data', 'wal'],
              logPlace: { volume: 'data', subpath: 'pg_wal' },
            },
          }
        : { isClean: true }),
      ...(chain && task && { followedTaskId: task.id }),
      ...this.source,
    };
    if (sameValue(logSource, log.source)) return false;
    this.changeVolume('data', (row) => withLogReport(row, { name: 'data', asides: [], nodeId, logSource }));
    return true;
  }
}
