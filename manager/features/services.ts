import type { AuditSource } from '#proto/http/audit.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { RpcServer } from '#proto/rpc/types.ts';
import { auditService } from '../access/audit/merge.ts';
import { taskAccessService, taskRelayService } from '../access/tasks/services.ts';
import { attachmentService } from '../api/attachments.ts';
import { controlService } from '../api/forward.ts';
import type { ClusterApiModules } from '../api/manager.ts';
import { imageUsesService } from '../deployments/images/uses-service.ts';
import { leaseService, volumeService } from '../volumes/node-calls.ts';
import { leaderRoutes, type WholeManager } from './routes.ts';

/** Adds the RPC services that answer from the API's modules, each with the nodes that may call it. */
export function serveFeatures(
  manager: Parameters<typeof controlService>[0] & { readonly server: RpcServer },
  modules: ClusterApiModules<WholeManager> & { readonly wholeApi: Promise<Api>; readonly audit: AuditSource },
): void {
  const { server } = manager;
  server.add('Attachments', 'node', attachmentService(modules));
  server.add('ImageUses', 'node', imageUsesService(modules));
  server.add('Volumes', 'node', volumeService(modules));
  server.add('VolumeLeases', 'node', leaseService(modules));
  server.add('TaskAccess', 'node', taskAccessService(modules));
  server.add('ApiRelay', 'node', taskRelayService(modules, modules.wholeApi));
  server.add('Audit', 'manager', auditService(modules.audit));
  const control = controlService(manager, { routes: leaderRoutes(modules), permits: modules.permits });
  server.add('Control', 'manager', control);
  server.add('MemberControl', 'manager', control);
}
