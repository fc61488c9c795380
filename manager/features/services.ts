import type { Log } from '#proto/base/log.ts';
import type { AuditSource } from '#proto/http/audit.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { RpcServer } from '#proto/rpc/types.ts';
import { type CopyingModules, keepAuditCopies } from '../access/audit/copying.ts';
import { auditService } from '../access/audit/merge.ts';
import { taskAccessService, taskRelayService } from '../access/tasks/services.ts';
import { attachmentService } from '../api/attachments.ts';
import { controlService } from '../api/forward.ts';
import type { ClusterApiModules } from '../api/manager.ts';
import { imageUsesService } from '../deployments/images/uses-service.ts';
import type { PartsModules } from '../volumes/backups/parts.ts';
import { leaseService, volumeService } from '../volumes/node-calls.ts';
import { leaderRoutes, type WholeManager } from './routes.ts';

/** Adds the RPC services that answer from the API's modules, each with the nodes that may call it, and copies audit records. */
export function serveFeatures(
  manager: Parameters<typeof controlService>[0] &
    Omit<CopyingModules, 'audit' | 'clock'> & { readonly server: RpcServer },
  modules: ClusterApiModules<WholeManager> &
    PartsModules & {
      readonly wholeApi: Promise<Api>;
      readonly audit: AuditSource;
      readonly log: Log;
    },
): Disposable {
  const { server } = manager;
  server.add('Attachments', 'node', attachmentService(modules));
  server.add('ImageUses', 'node', imageUsesService(modules));
  server.add('Volumes', 'node', volumeService(modules));
  server.add('VolumeLeases', 'node', leaseService(modules));
  server.add('TaskAccess', 'node', taskAccessService(modules));
  server.add('ApiRelay', 'node', taskRelayService(modules, modules.wholeApi));
  const copying = { ...manager, audit: modules.audit, clock: modules.clock, log: modules.log };
  server.add('Audit', 'manager', auditService(copying));
  const control = controlService(manager, { routes: leaderRoutes(modules), permits: modules.permits });
  server.add('Control', 'manager', control);
  server.add('MemberControl', 'manager', control);
  return keepAuditCopies(copying);
}
